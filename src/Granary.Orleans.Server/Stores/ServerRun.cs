using Granary.Api.Health;
using Granary.Api.Membership;
using Granary.Api.Routing;
using Granary.Client.Connections;
using Granary.Hosting;
using Granary.Hosting.InProcess;
using Granary.Orleans.Client;
using Granary.Replication.Commits;

namespace Granary.Orleans.Server.Stores;

/// <summary>One server, between its start and its restart or stop. It stays open while it is in use, and is thread-safe.</summary>
internal sealed class ServerRun(GranaryServer server, TimeSpan callTimeout) : IDisposable
{
    private readonly CancellationTokenSource _ending = new();
    private readonly TaskCompletionSource _unused = new(TaskCreationOptions.RunContinuationsAsynchronously);

    // The supervisor is one of them, until the end.
    private int _users = 1;

    public IServiceProvider Services => server.Services;

    public ICalls Calls { get; } =
        new InProcessCalls(server.Services.GetRequiredService<InProcessAdapter>(), callTimeout, TimeProvider.System);

    /// <summary>Serves the calls that other instances relay.</summary>
    public ICallGrains CallGrains { get; } = new CallGrains(server.Services.GetRequiredService<IGrainFactory>());

    public IMembers Members { get; } = server.Services.GetRequiredService<IMembers>();

    public ulong MemberId => Services.GetRequiredService<LocalMember>().Id;

    /// <summary>Canceled when the users must leave.</summary>
    public CancellationToken Ending => _ending.Token;

    /// <summary>Returns null if the run is ending.</summary>
    public Use? TryUse()
    {
        Interlocked.Increment(ref _users);
        if (!_ending.IsCancellationRequested)
        {
            return new Use(this);
        }

        Leave();
        return null;
    }

    /// <summary>Returns why the replica does not complete a linearizable read in time, or null. The caller must be using the run.</summary>
    public async Task<string?> Diagnose(TimeSpan timeout, CancellationToken cancellationToken)
    {
        using var ends = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, Ending);
        ends.CancelAfter(timeout);
        var token = ends.Token;
        var probe = Services.GetRequiredService<HealthProbe>();
        try
        {
            // A stalled disk can block the thread that reads.
            return probe.Failure ?? await Task.Run(() => probe.Read(serializable: false, token).AsTask(), token).WaitAsync(token);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return Services.GetRequiredService<ICommitLog>().NoSpaceReason ?? (probe.HasLeader ? "it lags" : "it has no leader");
        }
    }

    public async Task End()
    {
        await _ending.CancelAsync();
        Leave();
        await Services.GetRequiredService<InProcessAdapter>().ApplicationCalls.EndAll();
        await _unused.Task;
    }

    public void Dispose() => _ending.Dispose();

    private void Leave()
    {
        if (Interlocked.Decrement(ref _users) == 0)
        {
            _unused.TrySetResult();
        }
    }

    public readonly record struct Use(ServerRun Run) : IDisposable
    {
        public void Dispose() => Run.Leave();
    }
}
