using System.CommandLine;
using Granary.Protos.Admin;
using Granary.Server.Commands;
using Granary.Settings;

namespace Granary.Server.Stores;

/// <summary><c>granary store</c>: the life cycle of named stores.</summary>
internal static class StoreCommand
{
    private static readonly Dictionary<string, Func<StoreStatus, double>> Figures = new()
    {
        ["size"] = static store => store.SizeBytes,
        ["requests"] = static store => store.Load?.Requests ?? 0,
        ["written"] = static store => store.Load?.WrittenBytes ?? 0,
        ["sent"] = static store => store.Load?.SentBytes ?? 0,
    };

    public static Command Create() => new("store", "Manage named stores, each of which is a complete etcd to its clients.")
    {
        StoreCreateCommand.Create(), List(), Set(), Delete(), Undelete(),
        StoreMoveCommands.Move(), StoreMoveCommands.Drain(), StoreMoveCommands.Rebalance(), Recover(),
    };

    private static Command List()
    {
        var store = StoreArguments.Name();
        store.Arity = ArgumentArity.ZeroOrOne;
        var deleted = new Option<bool>("--deleted") { Description = "Include the deleted stores whose data is still kept." };
        var json = Reports.JsonOption();
        var sort = new Option<string>("--sort") { Description = "The figure to sort by, the largest first. The default is by name." }
            .AcceptOnlyFromAmong([.. Figures.Keys]);
        var command = new Command("list", "Show the stores and the members, or one store in detail.") { store, deleted, sort, json };
        return StoreSession.WithAction(command, async (parsed, session, cancellationToken) =>
        {
            var name = parsed.GetValue(store);
            var listed = await session.Call(admin => admin.ListAsync(name, parsed.GetValue(deleted), cancellationToken));
            if (name is not null && !listed.Stores.Any(one => one.Name == name))
            {
                throw StoreSession.NoStore(name);
            }

            if (parsed.GetValue(sort) is { } figure)
            {
                var sorted = listed.Stores.OrderByDescending(Figures[figure]).ToList();
                listed.Stores.Clear();
                listed.Stores.Add(sorted);
            }

            if (parsed.GetValue(json))
            {
                Reports.PrintJson(listed);
            }
            else if (name is null)
            {
                StoreReport.PrintList(listed);
            }
            else
            {
                listed.Stores.ToList().ForEach(StoreReport.PrintDetails);
                StoreReport.Warn(listed.Members.Where(static member => member.Outdated));
            }
        });
    }

    private static Command Set()
    {
        var name = StoreArguments.Name();
        var command = new Command("set", "Change the given settings of a running store, and keep the others.") { name };
        var arguments = new StoreArguments();
        arguments.AddTo(command);
        return StoreSession.WithAction(command, async (parsed, session, cancellationToken) =>
        {
            var settings = await arguments.Read(parsed, parsed.GetValue(name)!, session, cancellationToken);
            if (settings.CalculateSize() == 0)
            {
                throw UsageErrors.Exception("pass at least one setting, such as --quota-backend-bytes 4GiB");
            }

            var store = await session.Call(admin => admin.SetAsync(parsed.GetValue(name)!, settings, cancellationToken));
            StoreReport.PrintDetails(store);
            if (settings.HasQuotaBytes || settings.HasReplicas)
            {
                await session.WarnOfHosts(store.Name, store.Replicas, cancellationToken);
            }
        });
    }

    private static Command Delete()
    {
        var name = StoreArguments.Name();
        var purge = new Option<bool>("--purge") { Description = "Delete the data immediately, also of a store that is deleted already." };
        var yes = YesOption();
        var command = new Command("delete", "Close a store. Its data is kept for --deleted-store-retention.") { name, purge, yes };
        return StoreSession.WithAction(command, async (parsed, session, cancellationToken) =>
        {
            var purges = parsed.GetValue(purge);
            var store = await session.Find(parsed.GetValue(name)!, includeDeleted: purges, cancellationToken);
            if (!parsed.GetValue(yes))
            {
                var effect = purges ? "destroys its data, which cannot be undone" : "disconnects its clients";
                await Confirm(store, $"deleting the store {store.Name} {effect}", cancellationToken);
            }

            var kept = await session.Call(admin => admin.DeleteAsync(store.Name, purges, store.Id, cancellationToken), isRepeatable: false);
            Console.WriteLine(kept is { } until
                ? $"The store {store.Name} is deleted. Until {StoreReport.Time(until)}, `granary store undelete {store.Name}` restores it."
                : $"The store {store.Name} and its data are deleted.");
            await session.WarnOfHosts(store.Name, replicas: [], cancellationToken);
        });
    }

    private static Command Undelete()
    {
        var store = StoreArguments.Name();
        var noWait = StoreArguments.NoWait();
        var command = new Command("undelete", "Open the last deleted store of a name again.") { store, noWait };
        return StoreSession.WithAction(command, async (parsed, session, cancellationToken) =>
        {
            var name = parsed.GetValue(store)!;
            await session.Call(admin => admin.UndeleteAsync(name, cancellationToken), isRepeatable: false);
            StoreReport.PrintDetails(await session.StatusAfterChange(name, waits: !parsed.GetValue(noWait), cancellationToken));
        });
    }

    private static Command Recover()
    {
        var name = StoreArguments.Name();
        var from = StoreArguments.Member("--from", "The member whose replica remains");
        var yes = YesOption();
        var noWait = StoreArguments.NoWait();
        var command = new Command("recover", "Continue a store that has lost its quorum from one replica. This can lose writes.")
        {
            name, from, yes, noWait,
        };
        var restore = new RestoreArguments();
        restore.AddBumpTo(command);
        return StoreSession.WithAction(command, async (parsed, session, cancellationToken) =>
        {
            var member = parsed.GetValue(from)!;
            var bump = restore.ReadBump(parsed);
            var store = await session.Find(parsed.GetValue(name)!, includeDeleted: false, cancellationToken);
            if (!parsed.GetValue(yes))
            {
                var effect = $"recovering from {member} discards the other replicas, with the writes that only they have"
                    + (bump == 0 ? ", whose revisions are used again unless you pass --bump-revision" : "");
                await Confirm(store, effect, cancellationToken);
            }

            await session.Call(admin => admin.RecoverAsync(store.Name, member, bump, cancellationToken), isRepeatable: false);
            StoreReport.PrintDetails(await session.StatusAfterChange(store.Name, waits: !parsed.GetValue(noWait), cancellationToken));
        });
    }

    private static Option<bool> YesOption() => new("--yes") { Description = "Do not ask for confirmation. Required without a terminal." };

    private static async Task Confirm(StoreStatus store, string effect, CancellationToken cancellationToken)
    {
        if (Console.IsInputRedirected)
        {
            throw UsageErrors.Exception($"{effect}. There is no terminal to confirm that: pass --yes");
        }

        StoreReport.PrintDetails(store);
        Reports.Warn([effect]);
        Console.Error.Write("Type the store's name to continue: ");

        // A signal does not end a read from the terminal.
        var typed = await Task.Run(Console.ReadLine, cancellationToken).WaitAsync(cancellationToken);
        if (typed?.Trim() != store.Name)
        {
            throw new SettingsException("that is not the store's name; nothing was changed");
        }
    }
}
