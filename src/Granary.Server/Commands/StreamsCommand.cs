using System.CommandLine;
using System.CommandLine.Parsing;
using Granary.Api.Services;
using Granary.Client.Connections;
using Granary.Mvcc.Keys;
using Granary.Protos.Admin;

namespace Granary.Server.Commands;

/// <summary><c>granary streams</c>: lists the durable subscriptions of grains, and gets one past an event that it cannot handle.</summary>
internal static class StreamsCommand
{
    private static readonly UnaryMethod<SubscriptionListRequest, SubscriptionListResponse> ListMethod =
        new("StreamAdmin/SubscriptionList", CallKind.Read, SubscriptionListResponse.Parser, "granarypb");

    private static readonly UnaryMethod<SubscriptionSkipRequest, SubscriptionSkipResponse> SkipMethod =
        new("StreamAdmin/SubscriptionSkip", CallKind.Write, SubscriptionSkipResponse.Parser, "granarypb");

    public static Command Create()
    {
        var json = Reports.JsonOption();
        var prefix = new Option<string>("--subscriber") { Description = "Only subscribers that start with this.", HelpName = "PREFIX" };
        var limit = NumberOptions.Count(
            "--limit", $"Number of subscriptions to show. [default: {StreamAdminService.DefaultLimit}]", 1, StreamAdminService.MaxLimit);
        var command = new Command("streams", "Show the subscriptions of grains, with their lag and last error.") { prefix, limit, json };
        ServerArguments.WithServer(command, async (parsed, server, cancellationToken) =>
        {
            var request = new SubscriptionListRequest
            {
                SubscriberPrefix = KeyText.Unescape(parsed.GetValue(prefix) ?? ""),
                Limit = (int)(parsed.GetValue(limit) ?? 0),
            };
            var list = await server.Calls.Invoke(ListMethod, request, cancellationToken);
            if (parsed.GetValue(json))
            {
                Reports.PrintJson(list);
            }
            else
            {
                Print(list);
            }
        });
        command.Subcommands.Add(Skip());
        return command;
    }

    private static Command Skip()
    {
        var subscriber = new Argument<string>("SUBSCRIBER") { Description = @"The grain, as TYPE/KEY. \xNN stands for any byte." };
        var revision = new Argument<long>("REVISION") { Description = "The revision at which it is failing." };
        var id = new Option<string>("--id") { Description = "Only this subscription of the grain; --json lists the IDs.", HelpName = "ID" };
        var command = new Command("skip", "Drop the events of the revision at which a subscriber is failing.") { subscriber, revision, id };

        // The parser would accept `streams --endpoints HOST skip`, and this command would then change the default server.
        command.Validators.Add(static result =>
        {
            if (result.Parent is CommandResult parent && parent.Children.Any(static child => child is OptionResult { Implicit: false }))
            {
                result.AddError("Write the options after 'skip'.");
            }
        });
        return ServerArguments.WithServer(command, async (parsed, server, cancellationToken) =>
        {
            var request = new SubscriptionSkipRequest
            {
                Subscriber = KeyText.Unescape(parsed.GetRequiredValue(subscriber)),
                Revision = parsed.GetRequiredValue(revision),
                Id = parsed.GetValue(id) ?? "",
            };
            await server.Calls.Invoke(SkipMethod, request, cancellationToken);
            Console.WriteLine($"{Reports.Key(request.Subscriber)} skips revision {request.Revision}.");
        });
    }

    private static void Print(SubscriptionListResponse list)
    {
        if (list.Subscriptions.Count == 0)
        {
            Console.WriteLine("No running member reports a subscription.");
        }
        else
        {
            string[] heads = ["subscriber", "stream", "member", "revision", "lag", "age", "failures"];
            Reports.Print(Reports.Table(3, heads, list.Subscriptions.Select(RowOf)));
        }

        foreach (var one in list.Subscriptions.Where(static one => one.LastError.Length > 0))
        {
            Console.WriteLine($"{Reports.Key(one.Subscriber)} at revision {one.Revision}: {Reports.Name(one.LastError)}");
        }

        if (list.More)
        {
            Console.WriteLine("There are more subscriptions. Select them with --subscriber, or raise --limit.");
        }

        Reports.Warn(list.MissingMembers.Select(static name => $"member {Reports.Name(name)} has not reported its subscriptions"));
    }

    private static string[] RowOf(SubscriptionStatus one) =>
    [
        Reports.Key(one.Subscriber),
        $"{(one.IsPrefix ? "prefix" : "key")} {KeyText.Quoted(one.Key)}",
        Reports.Name(one.Member),
        $"{one.Revision}",
        Reports.Count(one.LagRevisions),
        $"{Reports.Count((long)one.LagSeconds)} s",
        Reports.Count(one.Failures),
    ];
}
