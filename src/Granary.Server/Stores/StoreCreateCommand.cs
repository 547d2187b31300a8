using System.CommandLine;
using System.Diagnostics;
using Granary.Client;
using Granary.Protos.Admin;
using Granary.Server.Commands;
using Grpc.Core;

namespace Granary.Server.Stores;

/// <summary><c>granary store create</c>: creates a named store, or declares one.</summary>
internal static class StoreCreateCommand
{
    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(1);

    public static Command Create()
    {
        var name = new Argument<string>("NAME") { Description = "Up to 63 lowercase letters, digits and inner hyphens." };
        var orSet = new Option<bool>("--or-set")
        {
            Description = "If the store exists, apply the given settings instead. Its data and its root password stay as they are. "
                + "If it exists only in the backup of another cluster, fail unless --from is given.",
        };
        var retryFor = NumberOptions.Duration("--retry-for", "Retry this long while the cluster is down or cannot take the store yet.");
        var noWait = StoreArguments.NoWait();
        var json = Reports.JsonOption();
        var command = new Command("create", "Create a store: empty, from a snapshot or from a backup.") { name };
        var settings = new StoreArguments();
        var origin = new StoreOrigin();
        settings.AddTo(command);
        origin.AddTo(command);
        foreach (var option in (Option[])[orSet, retryFor, noWait, json])
        {
            command.Options.Add(option);
        }

        return StoreSession.WithAction(command, async (parsed, session, cancellationToken) =>
        {
            var request = origin.Read(parsed);
            request.Name = parsed.GetValue(name)!;
            request.RefuseIfBackedUp = parsed.GetValue(orSet);
            session.ExtendBlockedTimeout(parsed.GetValue(retryFor));
            await Retry(Declare, parsed.GetValue(retryFor), session, cancellationToken);
            var store = await session.StatusAfterChange(request.Name, waits: !parsed.GetValue(noWait), cancellationToken);
            var hasOwnCas = store.Settings.Trust is { Certificates.Count: > 0 };
            if (hasOwnCas || request.RootPassword.Length > 0 || store.Settings.Clients?.CommonNames is [not "*", ..])
            {
                await session.WarnIfOpen(cancellationToken);
            }

            await session.WarnOfHosts(store.Name, store.Replicas, cancellationToken);
            if (parsed.GetValue(json))
            {
                Reports.PrintJson(store);
                return;
            }

            StoreReport.PrintDetails(store);
            var login = request.RootPassword.Length > 0 ? " --user root" : "";
            var endpoints = store.Settings.Advertise is { ClientUrls: { Count: > 0 } advertised } ? advertised : store.Endpoints;
            Console.WriteLine($"To use it: etcdctl --endpoints {string.Join(',', endpoints)}{login} endpoint status");

            async Task Declare()
            {
                request.Settings = await settings.Read(parsed, request.Name, session, cancellationToken);
                try
                {
                    await origin.Create(parsed, request, session, cancellationToken);
                }
                catch (GranaryException exception) when (exception.StatusCode == StatusCode.AlreadyExists && parsed.GetValue(orSet))
                {
                    await session.Call(admin => admin.SetAsync(request.Name, request.Settings, cancellationToken));
                }
            }
        });
    }

    private static async Task Retry(Func<Task> attempt, TimeSpan? duration, StoreSession session, CancellationToken cancellationToken)
    {
        for (var start = Stopwatch.GetTimestamp(); ; await Task.Delay(RetryInterval, cancellationToken))
        {
            try
            {
                await attempt();
                return;
            }
            catch (GranaryException exception) when (Stopwatch.GetElapsedTime(start) < duration && MayPass(exception))
            {
                session.Status.Show("retrying", session.Explain(exception));
            }
        }
    }

    // Members may still be starting, or be upgraded one by one.
    private static bool MayPass(GranaryException exception) =>
        ConnectionFailure.IsTransient(exception) || exception.StatusCode is StatusCode.FailedPrecondition or StatusCode.Unimplemented;
}
