using Granary.Mvcc.Errors;

namespace Granary.Raft.Tests.Simulation;

/// <summary>One seeded run: clients write and read at every member that believes it is the leader, while faults strike. Then the cluster must recover.</summary>
internal sealed class RandomHistory(int seed) : IAsyncDisposable
{
    private const int Steps = 16;

    private readonly Random _random = new(seed);
    private readonly CancellationTokenSource _ended = new();
    private readonly List<Task> _background = [];
    private int _writes;
    private int _reads;

    // A batch holds at most four entries, so that catch-ups consist of shortened batches.
    public SimulatedCluster Cluster { get; } = new(voters: seed % 2 == 0 ? 3 : 5, spares: 2, seed)
    {
        MaxBatchBytes = 4 * SimulatedCluster.PayloadBytes,
        IsPipelined = seed % 4 >= 2,
        Publishes = seed % 3 != 0,
        RetainedBytes = seed % 5 * 200,
        Witness = seed % 3 == 2 ? 3UL : 0,
    };

    public int Writes => _writes;

    public int Reads => _reads;

    public async Task Run()
    {
        await Cluster.StartAll();
        await Cluster.Write();
        _background.AddRange(Cluster.Members.Select(Client));
        Cluster.Network.FaultRate = _random.Next(3) * 0.02;
        for (var step = 0; step < Steps; step++)
        {
            await Strike();
            await Task.Delay(_random.Next(160));
        }

        await _ended.CancelAsync();
        Cluster.Network.FaultRate = 0;
        Heal();
        await Cluster.StartAll();
        await Task.WhenAll(_background).WaitAsync(TimeSpan.FromSeconds(90));
        var acknowledged = Cluster.Checker.LastAcknowledged;
        await Cluster.Converge();
        Assert.True(Cluster.Checker.LastAcknowledged > acknowledged);
    }

    public async ValueTask DisposeAsync()
    {
        await _ended.CancelAsync();
        await Cluster.DisposeAsync();
    }

    private async Task Client(SimulatedMember member)
    {
        var writers = Cluster.IsPipelined ? 3 : 1;
        var writing = Task.CompletedTask;
        var reading = Task.CompletedTask;
        while (!_ended.IsCancellationRequested)
        {
            writing = writing.IsCompletedSuccessfully ? Task.WhenAll(Enumerable.Range(0, writers).Select(_ => Write())) : writing;
            reading = reading.IsCompletedSuccessfully ? Read() : reading;
            await Task.Delay(member.Process?.Term is null ? 40 : 10);
        }

        await Task.WhenAll(writing, reading);

        async Task Write() => Interlocked.Add(ref _writes, await Cluster.TryWrite(member.Process, _ended.Token) is null ? 0 : 1);

        async Task Read() => Interlocked.Add(ref _reads, await Cluster.TryRead(member.Process, _ended.Token) ? 1 : 0);
    }

    private async Task Strike()
    {
        var (any, other) = (AnyMember(), AnyMember());
        var victim = _random.Next(2) == 0 ? Cluster.Leader?.Id ?? any : any;
        switch (_random.Next(24))
        {
            case 0 or 1:
                await Cluster.Crash(victim);
                break;
            case 2:
                await Cluster.Crash(victim);
                await Cluster.Start(victim);
                break;
            case 3:
                await Task.WhenAll(Cluster.Members.Select(member => Cluster.Crash(member.Id)));
                await Cluster.StartAll();
                break;
            case 4:
                Cluster.Isolate(victim);
                break;
            case 5:
                Cluster.Network.Block(victim, other);
                break;
            case 6:
                Cluster.Network.Block(other, victim);
                break;
            case 7:
                Cluster[victim].Disk.IsStalled = true;
                break;
            case 8:
                Cluster[victim].Disk.MaxFlushMilliseconds = 15;
                break;
            case 9 or 10 or 11:
                _background.AddRange(Cluster.Running.Where(_ => _random.Next(3) > 0).Select(static process => Quietly(process.Checkpoint())));
                break;
            case 12 or 13 or 14 or 15 when Cluster.Witness != 0:
                Cluster.ProcessOf(Cluster.Witness)?.Trim();
                break;
            case 12 or 13 or 14 or 15:
                _background.Add(Quietly(ChangeVoter(victim)));
                break;
            case 16 or 17:
                _background.Add(Cluster.Leader?.Term?.Resign(other) ?? Task.CompletedTask);
                break;
            case 18 or 19:
                Cluster.Running.Where(_ => _random.Next(3) > 0).ToList().ForEach(static process => process.Trim());
                break;
            default:
                Heal();
                await Cluster.StartAll();
                break;
        }
    }

    private Task ChangeVoter(ulong member) => Cluster.Leader is not { Term: { } term } leader ? Task.CompletedTask
        : leader.Log.Voters.Ids.Contains(member) ? term.RemoveVoter(member, _ended.Token)
        : term.AddVoter(member, _ended.Token);

    private static async Task Quietly(Task work)
    {
        try
        {
            await work;
        }
        catch (Exception exception) when (exception is EtcdException or OperationCanceledException or IOException)
        {
            // A fault has interrupted it.
        }
    }

    private void Heal()
    {
        Cluster.Network.Heal();
        foreach (var member in Cluster.Members)
        {
            (member.Disk.IsStalled, member.Disk.MaxFlushMilliseconds) = (false, 0);
        }
    }

    private ulong AnyMember() => (ulong)_random.Next(Cluster.Members.Count) + 1;
}
