using System.Collections.Concurrent;
using Granary.Nemesis.Tests.Histories;
using Granary.Nemesis.Tests.Scenarios;
using Grpc.Core;

namespace Granary.Nemesis.Tests.Load;

/// <summary>The watchers of a run. Each stays with one member, opens a new stream when one ends, and records every stream.</summary>
internal sealed class WatchClients(
    Scenario scenario, IReadOnlyList<MemberConnection> members, Requests requests, EventLog log, Journal journal) : IAsyncDisposable
{
    /// <summary>The key that has many watchers.</summary>
    public const string PopularKey = "popular";

    private const int ManyWatchers = 500;
    private const int SteadyBytesPerSecond = 2 << 20;

    private static readonly TimeSpan SlowRead = TimeSpan.FromSeconds(3);

    private readonly CancellationTokenSource _ending = new();
    private readonly ConcurrentBag<Watcher> _streams = [];
    private readonly List<(Client Client, Task Running)> _clients = [];
    private MemberConnection? _ofCrowd;
    private MemberConnection? _ofSteadyReader;
    private volatile bool _isFinishing;

    /// <summary>The streams that have ended, which is all of them after <see cref="Stop"/>.</summary>
    public IReadOnlyList<Watcher> Streams => [.. _streams];

    /// <summary>Whether every client has a watch that its member has confirmed.</summary>
    public bool AreWatching => _clients.TrueForAll(static one => one.Client.IsWatching);

    public void Start()
    {
        var (random, hasSlowReaders) = (scenario.RandomOf(part: 2), scenario.Has(Feature.SlowReaders));
        var caller = new Caller(0, RequiresLeader: scenario.Has(Feature.RequireLeader));
        foreach (var (index, member) in members.Index())
        {
            // This process cannot parse JSON at the rate of the steady overwrites.
            var usesJson = index == 0 && scenario.Has(Feature.Json) && !scenario.Has(Feature.SteadyOverwrites);
            Add(new Client(member, usesJson ? caller with { Protocol = Protocol.Json } : caller, Key: null, IsSlow: false));
        }

        var crowded = members[random.Next(members.Count)];
        if (hasSlowReaders)
        {
            _ofSteadyReader = members[0].OpenAnother(() => _isFinishing ? null : SteadyBytesPerSecond);
            Add(new Client(crowded, caller, Key: null, IsSlow: true));
            Add(new Client(_ofSteadyReader, caller, Key: null, IsSlow: true) { IsSteady = true });
        }

        // It shares a member with the slow readers of the huge revision, and must not wait for them.
        if (scenario.HasHugeRevision)
        {
            Add(new Client(members[0], caller, PopularKey, IsSlow: false));
        }

        // On a shared connection, all other calls would wait while this process reads the crowd's gigabytes.
        _ofCrowd = crowded.OpenAnother();
        for (var i = 0; i < (scenario.Has(Feature.ManyWatchers) ? ManyWatchers : 0); i++)
        {
            Add(new Client(_ofCrowd, caller, PopularKey, IsSlow: hasSlowReaders && i % 5 != 0));
        }

        void Add(Client client) => _clients.Add((client, Task.Run(() => Run(client))));
    }

    /// <summary>Lets the slow readers read at full speed, and waits until every watcher has every event up to a revision.</summary>
    /// <exception cref="TimeoutException">A watcher still lacks an event.</exception>
    public async Task AwaitRevision(long revision, CancellationToken cancellationToken)
    {
        _isFinishing = true;
        await Await("a watcher has every event", () => log.LastRevision >= revision);
        var ofPopularKey = log.Changes.LastOrDefault(static change => change.Key == PopularKey)?.Revision ?? 0;
        await Await(
            "all watchers have every event",
            () => _clients.TrueForAll(one => one.Client.Next > (one.Client.Key is null ? revision : ofPopularKey)));

        Task Await(string what, Func<bool> condition)
        {
            var timeout = scenario.HasHugeRevision ? Extended : Bounds.Convergence;
            return Eventually.Holds(what, () => Task.FromResult(condition()), timeout, cancellationToken);
        }
    }

    /// <summary>Reads the history that each member has retained, up to the last revision.</summary>
    public async Task ReadHistory(long last, CancellationToken cancellationToken)
    {
        using var deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        deadline.CancelAfter(Generous);
        foreach (var member in members)
        {
            var client = new Client(member, new Caller(0), Key: null, IsSlow: false) { Next = 1 };
            while (client.Next <= last && !deadline.IsCancellationRequested)
            {
                await Watch(client, last, deadline.Token);
            }

            journal.Report(client.Next <= last ? [$"the history at {member.Endpoint} ends before revision {client.Next}"] : []);
        }
    }

    public async Task Stop()
    {
        await _ending.CancelAsync();
        await Task.WhenAll(_clients.Select(static one => one.Running));
    }

    public async ValueTask DisposeAsync()
    {
        await Stop().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _ending.Dispose();
        _ofCrowd?.Dispose();
        _ofSteadyReader?.Dispose();
    }

    private async Task Run(Client client)
    {
        while (!_ending.IsCancellationRequested)
        {
            await Watch(client, last: long.MaxValue, _ending.Token);

            // Hundreds of clients must not poll a member that is down.
            await Task.Delay(client.Key is null ? CallRecorder.RetryPause : SlowRead, _ending.Token)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    // Runs one stream until it fails, is compacted, or has delivered the last revision.
    private async Task Watch(Client client, long last, CancellationToken cancellationToken)
    {
        var (start, opened) = (client.Next, journal.Now);
        var (responses, arrivals) = (new List<IReadOnlyList<Change>>(), new List<TimeSpan>());
        Failure? failure = null;
        try
        {
            await foreach (var response in requests.Watch(client.Member, client.Caller, client.Key, start, cancellationToken))
            {
                client.IsWatching = true;
                if (response.Events.Count > 0)
                {
                    responses.Add([.. response.Events.Select(Requests.ChangeOf)]);
                    arrivals.Add(journal.Now);
                    client.Next = responses[^1][^1].Revision + 1;
                    if (client.Key is null && start <= log.LastRevision + 1)
                    {
                        log.Add(responses[^1]);
                    }
                }

                client.Next = Math.Max(client.Next, response.CompactRevision + 1);
                if (response.Canceled || client.Next > last)
                {
                    break;
                }

                var pauses = client is { IsSlow: true, IsSteady: false } && !_isFinishing;
                await Task.Delay(pauses ? SlowRead : TimeSpan.Zero, cancellationToken);
            }
        }
        catch (Exception exception) when (cancellationToken.IsCancellationRequested
            && exception is RpcException or OperationCanceledException)
        {
            // The run is over.
        }
        catch (RpcException exception)
        {
            failure = new Failure(client.Member.Endpoint, journal.Now, exception.StatusCode, exception.Status.Detail);
        }

        client.IsWatching = false;
        _streams.Add(new Watcher($"a watcher of {client.Key ?? "all keys"} at {client.Member.Endpoint} from {opened}", start, responses)
        {
            Key = client.Key,
            Member = client.Member.Endpoint,
            IsSlow = client.IsSlow,
            Opened = opened,
            Closed = journal.Now,
            Arrivals = arrivals,
            Failure = failure,
        });
    }

    private sealed record Client(MemberConnection Member, Caller Caller, string? Key, bool IsSlow)
    {
        /// <summary>The first revision that the client has neither received nor lost to a compaction.</summary>
        public long Next { get; set; } = 1;

        public bool IsWatching { get; set; }

        /// <summary>Whether its connection is slow. Other slow clients pause between responses.</summary>
        public bool IsSteady { get; init; }
    }
}
