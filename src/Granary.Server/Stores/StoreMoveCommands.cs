using System.CommandLine;
using Granary.Client;
using Granary.Protos.Admin;
using Granary.Server.Commands;
using Granary.Settings;

namespace Granary.Server.Stores;

/// <summary><c>granary store move</c>, <c>drain</c> and <c>rebalance</c>.</summary>
/// <remarks>Each waits for a state of the catalog, not for the moves that it has added, so a rerun resumes the wait.</remarks>
internal static class StoreMoveCommands
{
    public static Command Move()
    {
        var store = StoreArguments.Name();
        var source = StoreArguments.Member("--from", "The member that has the replica");
        var target = StoreArguments.Member("--to", "The member that gets it");
        var noWait = StoreArguments.NoWait();
        var command = new Command("move", "Move a replica. A move to the same member rebuilds it, and a move back cancels one in progress.")
        {
            store, source, target, noWait,
        };
        return StoreSession.WithAction(command, async (parsed, session, cancellationToken) =>
        {
            var name = parsed.GetValue(store)!;
            var to = parsed.GetValue(target)!;
            Print(await session.Call(admin => admin.MoveAsync(name, parsed.GetValue(source)!, to, cancellationToken)));
            if (parsed.GetValue(noWait))
            {
                return;
            }

            var listed = await session.Wait(name, StoreAdministration.IsMoving, cancellationToken);
            if (!HasReplicaOn(listed.Stores[0], StoreArguments.NameOfMember(listed, to)))
            {
                throw new SettingsException($"another change has canceled the move: {name} has no replica on {to}");
            }

            Console.WriteLine("The move is complete.");
        });
    }

    public static Command Drain()
    {
        var drained = new Argument<string>("MEMBER") { Description = "The member, by name or hexadecimal ID. It may be down." };
        var reduce = new Option<bool>("--reduce") { Description = "Let a store lose its replica if no other member can take it." };
        var undo = new Option<bool>("--undo") { Description = "Let the member get replicas again, and move nothing." };
        var noWait = StoreArguments.NoWait();
        var command = new Command("drain", "Move all replicas away from a member, as `etcdctl member remove` requires.")
        {
            drained, reduce, undo, noWait,
        };
        return StoreSession.WithAction(command, async (parsed, session, cancellationToken) =>
        {
            var member = parsed.GetValue(drained)!;
            if (parsed.GetValue(undo) && parsed.GetValue(reduce))
            {
                throw UsageErrors.Exception("pass either --reduce or --undo");
            }

            if (parsed.GetValue(undo))
            {
                await session.Call(admin => admin.UndoDrainAsync(member, cancellationToken));
                Console.WriteLine($"Member {member} can get replicas again. `granary store rebalance` moves some to it.");
                return;
            }

            var before = await session.Call(admin => admin.ListAsync(name: null, includeDeleted: false, cancellationToken));
            var name = StoreArguments.NameOfMember(before, member);
            Print(await session.Call(admin => admin.DrainAsync(member, parsed.GetValue(reduce), cancellationToken)));
            if (parsed.GetValue(noWait))
            {
                return;
            }

            var after = await session.Wait(
                name: null, store => HasReplicaOn(store, name) && StoreAdministration.IsMoving(store), cancellationToken);
            if (after.Members.Any(one => (one.Name == member || $"{one.Id:x}" == member) && one.Replicas > 0))
            {
                var left = after.Stores.Where(store => HasReplicaOn(store, name)).SelectMany(StoreReport.LinesAbout);
                var summary = $"{member} still has replicas: run this command again when their stores have a quorum";
                throw new SettingsException(string.Join(Environment.NewLine, left.Prepend(summary)));
            }

            Console.WriteLine($"Member {member} has no replicas, and can be removed.");
        });
    }

    public static Command Rebalance()
    {
        var dryRun = new Option<bool>("--dry-run") { Description = "Only show the moves." };
        var noWait = StoreArguments.NoWait();
        var command = new Command("rebalance", "Add missing replicas, spread them over the zones, and even out replicas and leaders.")
        {
            dryRun, noWait,
        };
        return StoreSession.WithAction(command, async (parsed, session, cancellationToken) =>
        {
            Print(await session.Call(admin => admin.RebalanceAsync(parsed.GetValue(dryRun), cancellationToken)));
            if (parsed.GetValue(dryRun))
            {
                Console.WriteLine("This was a dry run; nothing was changed.");
            }
            else if (!parsed.GetValue(noWait))
            {
                var listed = await session.Wait(name: null, StoreAdministration.IsMoving, cancellationToken);
                Reports.Warn(
                    from store in listed.Stores
                    where store.Condition is { NextStep.Length: > 0 }
                    select $"{store.Name}: {store.Condition.Detail}; {store.Condition.NextStep}");
                Console.WriteLine("All moves are complete.");
            }
        });
    }

    private static bool HasReplicaOn(StoreStatus store, string member) => store.Replicas.Any(replica => replica.Member == member);

    private static void Print(IEnumerable<PlannedMove> moves) =>
        Console.WriteLine(string.Join(Environment.NewLine, moves.Select(StoreReport.Describe).DefaultIfEmpty("No new move is needed.")));
}
