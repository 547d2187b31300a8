using Granary.Nemesis.Tests.Histories;
using Granary.Nemesis.Tests.Load;
using Granary.Nemesis.Tests.Scenarios;
using Grpc.Core;

namespace Granary.Nemesis.Tests;

/// <summary>Checks the state in which a store comes to rest after the last fault and the last call.</summary>
internal sealed class FinalChecks(Scenario scenario, Testbed testbed, Workload workload, CancellationToken stop)
{
    private IReadOnlyList<Server> Members => testbed.FullMembers;

    /// <summary>Waits until every lease has expired and every watcher has every event, and returns the store's last state.</summary>
    /// <exception cref="TimeoutException">One of these did not happen.</exception>
    public async Task<Answer> AwaitRest()
    {
        await Await("every lease expires", async () => (await Call(Members[0], ListLeases)).Leases.Count == 0);
        Answer? last = null;
        var everything = new Operation.Read(Key: null);
        await Await("all keys are read", async () => (last = await workload.Recorder.Do(new Caller(0), everything, 0)) is not null);
        await workload.Watchers.AwaitRevision(last!.Revision, stop);
        await workload.Watchers.ReadHistory(last.Revision, stop);
        return last;

        static AsyncUnaryCall<LeaseLeasesResponse> ListLeases(ChannelBase channel, CallOptions options) =>
            new Lease.LeaseClient(channel).LeaseLeasesAsync(new LeaseLeasesRequest(), options);
    }

    /// <summary>Checks the alarms, the hashes, the size after a compaction and the backup.</summary>
    /// <exception cref="TimeoutException">The members do not converge.</exception>
    public async Task CheckRest(long revision)
    {
        await AwaitOneHash();
        await CompactAll(Members[0], revision, workload.Logins);
        var hash = await AwaitOneHash();
        if (!scenario.Has(Feature.LastRelease))
        {
            await Task.WhenAll(Members.Select(CheckSize));
            await CheckAlarms();
        }

        if (scenario.Has(Feature.Backup))
        {
            await CheckBackup(revision, hash);
        }
    }

    private static Maintenance.MaintenanceClient MaintenanceOf(ChannelBase channel) => new(channel);

    private async Task<(uint Hash, long Revision, long Compacted)> AwaitOneHash()
    {
        (uint, long, long)[] hashes = [];
        await Await(
            "the members have one hash",
            async () =>
            {
                hashes = await Task.WhenAll(Members.Select(member => HashOf(member, workload.Logins)));
                return hashes.Distinct().Count() == 1;
            },
            () => string.Join(", ", hashes));
        return hashes[0];
    }

    // A store counts less than the model only for data that compresses, which the large values do not.
    private async Task CheckSize(Server member)
    {
        var model = workload.Size.LiveBytes;
        var (tolerance, reported) = ((model / 20) + (1 << 20), 0L);
        await Await(
            $"the size in use at {member.Endpoint} returns to the model's {model} bytes",
            async () =>
            {
                var status = await Call(member, static (channel, options) => MaintenanceOf(channel).StatusAsync(new(), options));
                reported = status.DbSizeInUse;
                return Math.Abs(reported - model) <= tolerance;
            },
            () => $"{reported} bytes");
    }

    private async Task CheckAlarms()
    {
        if (workload.Size.PeakBytes <= scenario.QuotaBytes)
        {
            await Await("no alarm is active", async () => (await Call(Members[0], ListAlarms)).Alarms.Count == 0);
        }

        static AsyncUnaryCall<AlarmResponse> ListAlarms(ChannelBase channel, CallOptions options) =>
            MaintenanceOf(channel).AlarmAsync(new AlarmRequest(), options);
    }

    private async Task CheckBackup(long revision, (uint Hash, long Revision, long Compacted) expected)
    {
        await using var restored = Server.NotStarted(Product.Granary, "--engine=embedded");
        string[] options = [$"--data-dir={restored.DataDirectory}", $"--to-revision={revision}", "--auth-disabled"];
        var url = testbed.Settings.BackupUrl + (workload.Store is null ? "" : $"/stores/{workload.Store}");
        Tool? run = null;
        await Await(
            "the backup has the last revision",
            async () => (run = await Tool.Granary(stop, ["backup", "restore", url, .. options])).ExitCode == 0,
            () => run!.All);
        await restored.StartAgain(stop);

        using var anonymous = new Logins();
        await CompactAll(restored, revision, anonymous);
        var actual = await HashOf(restored, anonymous);
        workload.Journal.Report(actual == expected ? [] : [$"the backup restores to {actual}, but the cluster has {expected}"]);
    }

    private async Task CompactAll(Server server, long revision, Logins logins)
    {
        try
        {
            var request = new CompactionRequest { Revision = revision, Physical = true };
            await Call(server, (channel, options) => new KV.KVClient(channel).CompactAsync(request, options), logins);
        }
        catch (RpcException exception) when (exception.StatusCode == StatusCode.OutOfRange)
        {
            // It is already compacted, which the hash confirms.
        }
    }

    private async Task<(uint Hash, long Revision, long Compacted)> HashOf(Server server, Logins logins)
    {
        var response = await Call(server, static (channel, options) => MaintenanceOf(channel).HashKVAsync(new(), options), logins);
        return (response.Hash, response.Header.Revision, response.CompactRevision);
    }

    private async Task<T> Call<T>(Server server, Func<ChannelBase, CallOptions, AsyncUnaryCall<T>> call, Logins? logins = null)
    {
        var channel = Members.Contains(server) ? workload.ChannelOf(server) : server.Channel;
        var token = await (logins ?? workload.Logins).LogInAsRoot(channel);
        return await call(channel, new CallOptions(token, DateTime.UtcNow + Bounds.Convergence, stop));
    }

    // A failed call counts as a condition that does not hold yet, because a member may still be recovering from the last fault.
    private async Task Await(string what, Func<Task<bool>> condition, Func<string>? describe = null)
    {
        var error = "";
        try
        {
            await Eventually.Holds(what, Holds, Bounds.Convergence, stop);
        }
        catch (TimeoutException exception)
        {
            throw new TimeoutException($"{exception.Message} {(error.Length > 0 ? error : describe?.Invoke())}", exception);
        }

        async Task<bool> Holds()
        {
            try
            {
                error = "";
                if (await condition())
                {
                    return true;
                }
            }
            catch (RpcException exception) when (!stop.IsCancellationRequested)
            {
                error = exception.Status.Detail;
            }

            // Some of these calls are expensive.
            await Task.Delay(CallRecorder.SlowCall, stop);
            return false;
        }
    }
}
