using System.Collections.Concurrent;
using Granary.Replication.Raft.Consensus;

namespace Granary.Raft.Tests.Simulation;

/// <summary>The network of a simulated cluster. It drops, delays, duplicates and reorders messages, and partitions links in one direction.</summary>
internal sealed class SimulatedNetwork(Func<ulong, MemberProcess?> processOf, Checker checker, Random random)
{
    private readonly ConcurrentDictionary<(ulong From, ulong To), bool> _blocked = new();

    /// <summary>The probability that a message is dropped. It is also the probability that a message is delayed, and that a request is duplicated.</summary>
    public double FaultRate { get; set; }

    /// <summary>Runs before each request is delivered to a member. It may hold the request back, or throw to lose it.</summary>
    public Func<ulong, RaftRequest, Task> BeforeDelivery { get; set; } = static (_, _) => Task.CompletedTask;

    public void Block(ulong from, ulong to) => _blocked[(from, to)] = true;

    public bool IsBlocked(ulong from, ulong to) => _blocked.ContainsKey((from, to));

    public void Heal() => _blocked.Clear();

    public async Task<RaftResponse> Send(MemberProcess sender, ulong to, RaftRequest request, CancellationToken cancellationToken)
    {
        await Task.Yield();
        sender.Crashed.ThrowIfCancellationRequested();
        var publication = request is RaftRequest.Append or RaftRequest.Snapshot ? sender.Published.Publication : null;
        if (publication is not null)
        {
            checker.ActsAsLeader(request.From, request.Term);
        }

        if (Happens())
        {
            _ = DeliverAgain(to, request);
        }

        // A request that is on its way arrives even if its sender has stopped waiting.
        await Travel(request.From, to, cancellationToken);
        await BeforeDelivery(to, request);
        processOf(to)?.Receive(publication);
        var response = await Deliver(to, request);
        await Travel(to, request.From, cancellationToken);
        return response;
    }

    public async Task<RaftResponse> Deliver(ulong to, RaftRequest request)
    {
        var process = processOf(to) ?? throw new IOException("The connection was refused.");
        var response = await process.Node.Handle(request);
        process.Crashed.ThrowIfCancellationRequested();
        if (request is RaftRequest.Vote && response.IsAccepted)
        {
            checker.GrantedVote(to, request.Term, request.From);
        }

        return response;
    }

    private async Task DeliverAgain(ulong to, RaftRequest request)
    {
        await Task.Delay(Next(150));
        await ((Task)Deliver(to, request)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private async Task Travel(ulong from, ulong to, CancellationToken timeout)
    {
        if (IsBlocked(from, to) || Happens())
        {
            // Half of the losses break the connection; the sender notices the others only by its timeout.
            await (IsBlocked(from, to) || Next(2) == 0 ? Task.Delay(Timeout.Infinite, timeout) : Task.CompletedTask);
            throw new IOException("The connection was reset.");
        }

        await (Happens() ? Task.Delay(Next(40), CancellationToken.None) : Task.CompletedTask);
    }

    private bool Happens() => Next(1000) < 1000 * FaultRate;

    private int Next(int limit)
    {
        lock (random)
        {
            return random.Next(limit);
        }
    }
}
