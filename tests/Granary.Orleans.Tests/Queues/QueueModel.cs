using System.Collections.Concurrent;
using Granary.Orleans.Queues;
using Grpc.Core;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Runtime;
using Orleans.Serialization;
using Orleans.Streams;

namespace Granary.Orleans.Tests.Queues;

/// <summary>An application's troubles, and what its subscribers must have received after them.</summary>
/// <remarks>
/// An order passes a chain of handlers, whose first publishes it to two streams. A subscriber that saves its token also reads the orders of
/// each chain. Every item is a number that is unique in the run, and each stream's numbers increase.
/// </remarks>
internal sealed class QueueModel
{
    private const int Chains = 6;
    private const int MaxSilos = 3;

    // Beside a failing stream, the others share half of the limit. That must hold two items of each healthy stream, because a producer's
    // last measurement may still count the previous one.
    private const int MaxBacklogBytes = 40_000;
    private const string Failing = "failing";
    private const string Forgetful = "forgetful";
    private const string Watched = "watched";

    private static readonly string[] Healthy = [.. Enumerable.Range(0, 6).Select(static number => $"healthy-{number}")];
    private static readonly TimeSpan RetryTime = TimeSpan.FromSeconds(8);
    private static readonly TimeSpan DrainTime = 4 * Generous;

    private readonly QueueCluster _cluster;
    private readonly Random _random;

    // By subscriber, the acknowledged items that it must get, in their order.
    private readonly ConcurrentDictionary<string, ConcurrentQueue<int>> _expected = new();
    private readonly ConcurrentDictionary<string, Func<int, Task>> _handlers = new();
    private readonly HashSet<Guid> _vanished = [];
    private IGrainContextAccessor? _turns;
    private int _lastNumber;
    private string? _lastRefusal;
    private volatile bool _isRepaired;

    public QueueModel(QueueCluster cluster, Random random)
    {
        _cluster = cluster;
        _random = random;
        cluster.Options = static queues =>
        {
            queues.QueueCount = 2;
            queues.MaxBacklogBytes = MaxBacklogBytes;
            queues.RetryTime = RetryTime;
        };
        cluster.OnItem = (reader, item) => _handlers.TryGetValue(reader, out var handler) ? handler(item) : Task.CompletedTask;
        _handlers[Failing] = _ => _isRepaired ? Task.CompletedTask : throw new FormatException();
        for (var chain = 0; chain < Chains; chain++)
        {
            var pause = random.Next(10, 40);
            Forward($"order-{chain}", pause, $"invoice-{chain}", $"parcel-{chain}");
            Forward($"invoice-{chain}", random.Next(20), $"receipt-{chain}");
        }
    }

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    /// <summary>Publishes orders until each chain has been refused, and leaves the backlog to the next steps.</summary>
    public Task Burst() => Task.WhenAll(Enumerable.Range(0, Chains).Select(async chain =>
    {
        for (var i = 0; i < 100 && await TryPublish($"order-{chain}", QueueCluster.Implicit, $"receipt-{chain}", $"parcel-{chain}"); i++)
        {
            await TryPublish($"ledger-{chain}", SavingReaderGrain.Namespace);
        }
    }));

    public async Task FillFailingStream()
    {
        await AwaitChains();
        for (var i = 0; await TryPublish(Failing, QueueCluster.Implicit); i++)
        {
            Assert.True(i < 200, "The failing stream is never refused.");
        }

        await CheckHealthyStreams();
    }

    public async Task KeepSubscriberBusy()
    {
        await AwaitChains();
        var name = $"busy-{NextNumber()}";
        var subscribed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var released = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        _cluster.AfterSubscribe = () => Task.WhenAll(Task.Run(subscribed.SetResult), released.Task);
        var busy = _cluster.Reader(name).Subscribe(_cluster.Stream<int>(name, "explicit").StreamId);
        try
        {
            await subscribed.Task.WaitAsync(Generous, Cancellation);
            Assert.True(await TryPublish(name, "explicit"));
            await CheckHealthyStreams();
        }
        finally
        {
            _cluster.AfterSubscribe = static () => Task.CompletedTask;
            released.SetResult();
        }

        await busy;
    }

    public async Task LoseObserver()
    {
        var name = $"room-{NextNumber()}";
        var attempts = 0;
        _handlers[name] = _ => Interlocked.Increment(ref attempts) == 1 ? throw QueueCluster.ObserverIsGone() : Task.CompletedTask;
        await _cluster.Reader(name).Subscribe(_cluster.Stream<int>(name, "explicit").StreamId);
        for (var i = 0; i < 3; i++)
        {
            await TryPublish(name, "explicit");
        }
    }

    public async Task LoseClient()
    {
        await AwaitChains();
        var name = $"{Watched}-{NextNumber()}";
        var client = await _cluster.AddClient();
        var stream = _cluster.Stream<int>(name, host: client);
        _vanished.Add((await stream.SubscribeAsync(static (int _, StreamSequenceToken? _) => Task.CompletedTask)).HandleId);
        await _cluster.Stop(client);
        Assert.True(await TryPublish(name, QueueCluster.Implicit));
        await CheckHealthyStreams();
    }

    public async Task ForgetToResume()
    {
        var name = $"{Forgetful}-{NextNumber()}";
        await _cluster.Grain<IForgetfulGrain>(name).Subscribe(_cluster.Stream<int>(name, "explicit").StreamId);
        await _cluster.Grain<IForgetfulGrain>(name).Deactivate();
        await TryPublish(name, "explicit");
    }

    public async Task AddSilo()
    {
        if (_cluster.Hosts.Count < MaxSilos)
        {
            await _cluster.AddSilo(static silo => silo.Configure<SiloMessagingOptions>(
                static messaging => messaging.ClientDropTimeout = TimeSpan.FromSeconds(2)));
            _turns ??= _cluster.Services.GetRequiredService<IGrainContextAccessor>();
        }
    }

    public async Task RestartSilo()
    {
        await Burst();

        // The Orleans clients and the outside producers need a running silo.
        await AddSilo();
        await _cluster.Stop(_cluster.Hosts[_random.Next(_cluster.Hosts.Count)]);
        await AddSilo();
    }

    /// <summary>Kills the store during a backlog, for longer than the retry time.</summary>
    public async Task Interrupt(Server server)
    {
        await Burst();
        await server.Kill(Cancellation);
        await Task.Delay(RetryTime + TimeSpan.FromSeconds(4), Cancellation);
        await server.StartAgain(Cancellation);
    }

    public async Task Verify()
    {
        _isRepaired = true;
        await Eventually.Holds("the queues drain", async () => await _cluster.CountEntries() == 0, DrainTime, Cancellation);

        // While Orleans has a stale route to a vanished client, it reports another exception than ClientNotAvailableException.
        var letters = (await _cluster.ListLetters()).Where(letter => !_vanished.Contains(letter.SubscriptionId))
            .ToLookup(static letter => letter.StreamId.GetKeyAsString());
        Assert.All(letters, static ofStream => Assert.Matches($"^({Failing}|{Forgetful})", ofStream.Key));
        foreach (var (reader, expected) in _expected)
        {
            // An item whose write had an unknown outcome may arrive too.
            var dead = letters[reader].SelectMany(static letter => letter.GetItems<int>()).ToHashSet();
            var handled = _cluster.ReceivedBy(reader).Distinct().Intersect(expected).Except(dead);
            Assert.Equal($"{reader}: {string.Join(' ', expected.Except(dead))}", $"{reader}: {string.Join(' ', handled)}");
        }

        for (var chain = 0; chain < Chains; chain++)
        {
            var saved = await _cluster.Grain<ISavingReaderGrain>($"ledger-{chain}").Saved();
            Assert.Equal(saved.Distinct(), saved);
            Assert.Empty(ExpectedOf($"ledger-{chain}").Except(saved));
        }

        await _cluster.AwaitCheckpoints(0);
    }

    /// <summary>For a failed run: the items that have not arrived, and what the store has.</summary>
    public async Task<string> Describe()
    {
        var missing = _expected.Select(reader => (reader.Key, Items: reader.Value.Except(_cluster.ReceivedBy(reader.Key)).ToList()))
            .Where(static reader => reader.Items.Count > 0)
            .Select(static reader => $"{reader.Key} lacks {string.Join(' ', reader.Items)}");
        var letters = (await _cluster.ListLetters()).Select(static letter => $"{letter.StreamId}: {letter.Error?.Split('\n')[0]}");
        return string.Join('\n', [.. missing, .. letters.Distinct(), $"{await _cluster.CountEntries()} entries"]);
    }

    private int NextNumber() => Interlocked.Increment(ref _lastNumber);

    private ConcurrentQueue<int> ExpectedOf(string reader) => _expected.GetOrAdd(reader, static _ => new());

    private void Forward(string reader, int pauseMilliseconds, params string[] next) => _handlers[reader] = async item =>
    {
        // A grain keeps its streams, so they must be those of its own silo.
        var streams = _turns!.GrainContext.ActivationServices.GetRequiredKeyedService<IStreamProvider>(GranaryQueueStreams.ProviderName);
        await Task.Delay(pauseMilliseconds);
        foreach (var key in next)
        {
            await streams.GetStream<int>(QueueCluster.Implicit, key).OnNextAsync(item);
        }
    };

    // The reader with the stream's key must get the item, and so must those at the end of its chain.
    private async Task<bool> TryPublish(string key, string space, params string[] further)
    {
        var item = NextNumber();
        try
        {
            await _cluster.Stream<int>(key, space).OnNextAsync(item);
        }
        catch (GranaryException exception) when (exception.StatusCode == StatusCode.ResourceExhausted || exception.MayHaveHappened)
        {
            _lastRefusal = exception.Message;
            return false;
        }

        Array.ForEach([key, .. further], reader => ExpectedOf(reader).Enqueue(item));
        return true;
    }

    // Handlers come before outside producers, so a healthy stream is certain to have room only after the chains have drained.
    private async Task AwaitChains()
    {
        await Eventually.Holds("the chains drain", HasOnlyTroubledStreams, DrainTime, Cancellation);

        // A producer repeats a refusal until it has measured the queue again.
        await Eventually.Holds("the queues have room", TryPublishToHealthyStreams, Generous, Cancellation);
        await Eventually.Holds("those items leave too", HasOnlyTroubledStreams, DrainTime, Cancellation);
    }

    private async Task<bool> HasOnlyTroubledStreams()
    {
        var serializer = _cluster.Services.GetRequiredService<Serializer>();
        var entries = await _cluster.ListEntries();
        return entries.Select(entry => serializer.Deserialize<StoredEntry>(entry.Value.Span)!.Stream.GetKeyAsString())
            .All(static key => key.Split('-')[0] is Failing or Forgetful or Watched);
    }

    private async Task<bool> TryPublishToHealthyStreams()
    {
        var isAccepted = true;
        foreach (var key in Healthy)
        {
            isAccepted &= await TryPublish(key, QueueCluster.Implicit);
        }

        return isAccepted;
    }

    // The deadline is shorter than the timeout of a call to a subscriber that does not respond.
    private async Task CheckHealthyStreams()
    {
        Assert.True(await TryPublishToHealthyStreams(), $"A healthy stream was refused: {_lastRefusal}");
        await Eventually.Holds("healthy streams flow", Flow, TimeSpan.FromSeconds(20), Cancellation);

        Task<bool> Flow() => Task.FromResult(Healthy.All(reader => _cluster.ReceivedBy(reader).Contains(ExpectedOf(reader).Last())));
    }
}
