using Granary.Nemesis.Tests.Histories;
using Granary.Nemesis.Tests.Scenarios;
using Grpc.Net.Client;

namespace Granary.Nemesis.Tests.Load;

/// <summary>Owns the clients of one store, and collects their calls and observations into a history.</summary>
internal sealed class Workload : IAsyncDisposable
{
    private static readonly int MixedClients = Tier.Count(quick: 16, full: 16, "GRANARY_NEMESIS_CLIENTS");

    private readonly Scenario _scenario;
    private readonly CancellationTokenSource _ending = new();
    private readonly MemberConnection[] _members;
    private readonly EventLog _log;
    private readonly BackgroundClients _background;
    private Task _calling = Task.CompletedTask;

    public Workload(Scenario scenario, Testbed testbed, Journal journal, string? store)
    {
        Store = store;
        Journal = journal.About(store);
        _scenario = scenario;
        _members = [.. testbed.FullMembers.Select(Connect)];
        Size = new SizeModel(scenario.MaxStoreBytes);
        _log = new EventLog(Size);
        var requests = new Requests(Logins);
        Recorder = new CallRecorder(_members, requests, Size, journal);
        Watchers = new WatchClients(scenario, _members, requests, _log, Journal);
        _background = new BackgroundClients(scenario, Recorder, _log, Size, Watchers);

        MemberConnection Connect(Server server) => new(server.Endpoint, testbed.ClientUrlOf(server, store), testbed.Settings.Authority);
    }

    /// <summary>The store's name; null for the default store.</summary>
    public string? Store { get; }

    public Journal Journal { get; }

    public Logins Logins { get; } = new();

    public SizeModel Size { get; }

    public CallRecorder Recorder { get; }

    public WatchClients Watchers { get; }

    /// <summary>The channel for the nemesis' own calls to this store.</summary>
    public GrpcChannel ChannelOf(Server server) =>
        Store is null ? server.Channel : _members.Single(member => member.Endpoint == server.Endpoint).Channel;

    /// <summary>Prepares the store, and starts all clients.</summary>
    public async Task Start(CancellationToken cancellationToken)
    {
        var administrator = new Administrator(_scenario, Recorder, Logins);
        var hasUsers = _scenario.Has(Feature.Users);
        await (hasUsers ? administrator.EnableAuthentication() : Task.CompletedTask);
        Watchers.Start();
        await _background.Fill(cancellationToken);

        var mixed = Enumerable.Range(0, MixedClients)
            .Select(number => new MixedClient(_scenario, CallerOf(number), Recorder, _log, administrator));
        _calling = Task.WhenAll(
        [
            .. mixed.Select(client => client.Run(_ending.Token)),
            _background.Run(_ending.Token),
            hasUsers ? administrator.Run(_ending.Token) : Task.CompletedTask,
        ]);
    }

    /// <inheritdoc cref="BackgroundClients.OutrunShortLog"/>
    public Task OutrunShortLog(Server server) =>
        _background.OutrunShortLog(Array.FindIndex(_members, member => member.Endpoint == server.Endpoint));

    /// <summary>Waits for the calls in flight. The watchers continue.</summary>
    public async Task StopCalls()
    {
        await _ending.CancelAsync();
        await _calling;
    }

    /// <summary>Returns what was recorded. The calls and the watchers must have been stopped.</summary>
    public History HistoryWith(IReadOnlyList<Pair> final) => new(Recorder.Calls, _log.Changes, Watchers.Streams, final)
    {
        Retention = _scenario.Has(Feature.AutoCompaction) ? Scenario.Retention : null,
    };

    public async ValueTask DisposeAsync()
    {
        await StopCalls().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await Watchers.DisposeAsync();
        Array.ForEach(_members, static member => member.Dispose());
        Logins.Dispose();
        _ending.Dispose();
    }

    private Caller CallerOf(int number)
    {
        var protocol = (number % 4) switch
        {
            1 when _scenario.Has(Feature.Json) => Protocol.Json,
            2 when _scenario.Has(Feature.PlainKeys) => Protocol.PlainKeys,
            _ => Protocol.Grpc,
        };
        return new Caller(number, protocol, RequiresLeader: _scenario.Has(Feature.RequireLeader) && number >= MixedClients / 2);
    }
}
