using System.CommandLine;
using System.Diagnostics;
using Granary.Client;
using Granary.Client.Connections;
using Granary.Protos;
using Granary.Protos.Admin;
using Granary.Replication.Engines;
using Granary.Server.Commands;
using Granary.Settings;
using Grpc.Core;

namespace Granary.Server.Stores;

/// <summary>A command's connections to the members of the default store. It stays with one member until that fails.</summary>
internal sealed class StoreSession(IReadOnlyList<EndpointOptions> endpoints, TimeSpan blockedTimeout) : IDisposable
{
    private const string ServerPrefix = "granary: ";

    private static readonly TimeSpan CallTimeout = TimeSpan.FromSeconds(30);

    // Long enough for a member to restart.
    private static readonly TimeSpan DefaultBlockedTimeout = TimeSpan.FromMinutes(1);

    private readonly RemoteServer[] _servers = [.. endpoints.Select(static endpoint => RemoteServer.Open(endpoint, CallTimeout))];
    private TimeSpan _blockedTimeout = blockedTimeout;
    private int _current;

    public StatusLines Status { get; } = new();

    public static Command WithAction(Command command, Func<ParseResult, StoreSession, CancellationToken, Task> run)
    {
        var blocked = NumberOptions.Duration("--blocked-timeout", "Stop waiting when the change has been blocked this long. [default: 1m]");
        if (command.Options.Any(static option => option.Name == StoreArguments.NoWaitName))
        {
            command.Options.Add(blocked);
        }

        var servers = new ServerArguments("Members of the default store, of which the next is used if one fails");
        servers.AddTo(command);
        command.SetAction((parsed, cancellationToken) => CommandErrors.Run(
            async () =>
            {
                using var session = new StoreSession(servers.Read(parsed), parsed.GetValue(blocked) ?? DefaultBlockedTimeout);
                try
                {
                    await run(parsed, session, cancellationToken);
                    return 0;
                }
                catch (GranaryException exception) when (!cancellationToken.IsCancellationRequested)
                {
                    var outcome = exception.MayHaveHappened ? ". The change may have been made: check with `granary store list`" : "";
                    throw new SettingsException(session.Explain(exception) + outcome);
                }
            },
            cancellationToken,
            afterInterrupt: "a change that the cluster has accepted continues, and `granary store list` shows it"));
        return command;
    }

    public static SettingsException NoStore(string name) => new($"there is no store \"{name}\": `granary store list` shows all");

    public void ExtendBlockedTimeout(TimeSpan? timeout) => _blockedTimeout = timeout > _blockedTimeout ? timeout.Value : _blockedTimeout;

    /// <summary>Makes a request, and tries each member at most once.</summary>
    /// <param name="request">Makes the calls at one member.</param>
    /// <param name="isRepeatable">Whether the next member is also tried after an unknown outcome.</param>
    public async Task<T> Call<T>(Func<StoreAdministration, Task<T>> request, bool isRepeatable = true)
    {
        for (var untried = _servers.Length - 1; ; untried--)
        {
            var server = _servers[_current];
            try
            {
                return await request(new StoreAdministration(server.Calls, TimeProvider.System));
            }
            catch (GranaryException exception) when (
                untried > 0 && ConnectionFailure.IsTransient(exception) && (isRepeatable || !exception.MayHaveHappened))
            {
                Status.Show($"skipping {server.Address}", Explain(exception));
                _current = (_current + 1) % _servers.Length;
            }
        }
    }

    public Task Call(Func<StoreAdministration, Task> request, bool isRepeatable = true) => Call(
        async admin =>
        {
            await request(admin);
            return true;
        },
        isRepeatable);

    /// <summary>Refuses the settings that a member of an earlier release would ignore without an error.</summary>
    public async Task RequireKnown(StoreSettings settings, string store, CancellationToken cancellationToken)
    {
        var isNew = settings is { Trust.Certificates.Count: > 0 } or { Advertise.ClientUrls.Count: > 0 }
            or { MaxRequestsPerSecond: > 0 } or { MaxBytesPerSecond: > 0 };
        if (!isNew)
        {
            return;
        }

        // The member that responds here may be newer than the one that receives the change.
        var listed = await Call(admin => admin.ListAsync(store, includeDeleted: false, cancellationToken));
        if (listed.ClusterVersion < ClusterVersion.Tenants)
        {
            throw new GranaryException(
                $"{ServerPrefix}a store's own CAs, rates and URLs need cluster version {ClusterVersion.Tenants}: "
                + "upgrade every member, and start it without --hold-upgrade",
                StatusCode.FailedPrecondition,
                mayHaveHappened: false);
        }
    }

    /// <summary>Prints the warnings of the members that have these replicas, and of those that lack a change of access.</summary>
    public async Task WarnOfHosts(string store, IEnumerable<StoreReplica> replicas, CancellationToken cancellationToken)
    {
        try
        {
            var listed = await Call(admin => admin.ListAsync(store, includeDeleted: false, cancellationToken));
            StoreReport.Warn(listed.Members.Where(member => member.Outdated || replicas.Any(replica => replica.Member == member.Name)));
        }
        catch (GranaryException) when (!cancellationToken.IsCancellationRequested)
        {
            // The change itself has succeeded.
        }
    }

    public async Task WarnIfOpen(CancellationToken cancellationToken)
    {
        try
        {
            if (!(await _servers[_current].Calls.Invoke(UnaryMethods.AuthStatus, new AuthStatusRequest(), cancellationToken)).Enabled)
            {
                Reports.Warn(["every client of the default store can change or delete this store: enable authentication there"]);
            }
        }
        catch (GranaryException)
        {
            // The command itself has succeeded.
        }
    }

    /// <summary>Returns the live store of a name, or else the last deleted one.</summary>
    public async Task<StoreStatus> Find(string name, bool includeDeleted, CancellationToken cancellationToken)
    {
        var listed = await Call(admin => admin.ListAsync(name, includeDeleted, cancellationToken));
        return listed.Stores.Where(store => store.Name == name).MaxBy(static store => (store.PurgeTime == 0, store.PurgeTime))
            ?? throw NoStore(name);
    }

    /// <summary>Returns the current status of a store, if desired after waiting until it is ready.</summary>
    public async Task<StoreStatus> StatusAfterChange(string name, bool waits, CancellationToken cancellationToken) =>
        (await Wait(name, store => waits && !StoreAdministration.IsReady(store), cancellationToken)).Stores[0];

    /// <summary>Shows the progress of the pending stores until there is none, also through a short outage of all members.</summary>
    /// <param name="name">The only store to consider, which must exist; null for all.</param>
    /// <param name="isPending">Whether a store is still awaited.</param>
    /// <param name="cancellationToken">A token that ends the wait, but not the change.</param>
    /// <exception cref="SettingsException">All pending stores have been blocked for too long. The message has the remedies.</exception>
    public async Task<StoreListResponse> Wait(string? name, Func<StoreStatus, bool> isPending, CancellationToken cancellationToken)
    {
        var unblockedAt = Stopwatch.GetTimestamp();
        while (true)
        {
            string? obstacles;
            try
            {
                var listed = await Call(admin => admin.ListCurrent(name, cancellationToken));
                var pending = listed.Stores.Where(isPending).ToList();
                if (pending.Count == 0)
                {
                    return name is null || listed.Stores.Count > 0 ? listed : throw NoStore(name);
                }

                pending.ForEach(store => Status.Show($"store {store.Name}", StoreReport.ProgressOf(store)));
                if (name is null)
                {
                    Status.Show("stores left", Reports.Count(pending.Count));
                }

                obstacles = pending.TrueForAll(static store => store.Condition is { Blocked: true })
                    ? string.Join(Environment.NewLine, pending.SelectMany(StoreReport.LinesAbout))
                    : null;
            }
            catch (GranaryException exception) when (ConnectionFailure.IsTransient(exception))
            {
                Status.Show("waiting for the cluster", Explain(exception));
                obstacles = $"the default store does not respond ({Explain(exception)}): start a majority of its voters";
            }

            if (obstacles is null)
            {
                unblockedAt = Stopwatch.GetTimestamp();
            }
            else if (Stopwatch.GetElapsedTime(unblockedAt) > _blockedTimeout)
            {
                throw new SettingsException($"the change is blocked, and continues by itself once it can:{Environment.NewLine}{obstacles}");
            }

            await Task.Delay(StoreAdministration.PollInterval, cancellationToken);
        }
    }

    public string Explain(GranaryException exception)
    {
        if (exception.StatusCode == StatusCode.Unimplemented)
        {
            return $"{_servers[_current].Address} is etcd or an earlier release of Granary, and has no named stores: upgrade every member";
        }

        return exception.Message.StartsWith(ServerPrefix, StringComparison.Ordinal)
            ? exception.Message[ServerPrefix.Length..]
            : ConnectionFailure.Of(exception);
    }

    public void Dispose() => Array.ForEach(_servers, static server => server.Dispose());
}
