using System.CommandLine;
using Granary.Client;
using Granary.Mvcc.Keys;
using Granary.Protos.Admin;

namespace Granary.Server.Commands;

/// <summary><c>granary limit</c>: the quotas of prefixes and the request rates of users.</summary>
internal static class LimitCommand
{
    public static Command Create() => new("limit", "Set, list and remove quotas of prefixes and request rates of users.") { Set(), List(), Remove() };

    private static Command Set()
    {
        var (prefix, user) = SubjectOptions();
        var bytes = NumberOptions.Size("--max-bytes", "For a prefix: the size of its current keys and values, such as 100MB or 1GiB.");
        var keys = NumberOptions.Count("--max-keys", "For a prefix: the number of its keys.", minimum: 1);
        var rate = NumberOptions.Count("--max-rate", "For a user: the requests per second that each member serves.", 1, int.MaxValue);
        var command = new Command("set", "Set the limit of a prefix or a user. It replaces the previous limit as a whole.") { prefix, user, bytes, keys, rate };
        return ServerArguments.WithAction(command, async (parsed, admin, cancellationToken) =>
        {
            var maxima = (parsed.GetValue(bytes) ?? 0, parsed.GetValue(keys) ?? 0, parsed.GetValue(rate) ?? 0);
            var limit = (parsed.GetValue(prefix), parsed.GetValue(user), maxima) switch
            {
                ({ } text, null, (var maxBytes, var maxKeys, 0)) when maxBytes > 0 || maxKeys > 0 =>
                    new Limit { Prefix = KeyText.Unescape(text), MaxBytes = maxBytes, MaxKeys = maxKeys },
                (null, { } name, (0, 0, > 0 and var maxRate)) => new Limit { User = name, MaxRequestsPerSecond = maxRate },
                _ => throw UsageErrors.Exception("pass either --prefix with --max-bytes or --max-keys, or --for-user with --max-rate"),
            };
            var previous = await Find(admin, limit, cancellationToken);
            await (limit.HasUser
                ? admin.SetRateLimitAsync(limit.User, limit.MaxRequestsPerSecond, cancellationToken)
                : admin.SetQuotaAsync(limit.Prefix.Memory, limit.MaxBytes, limit.MaxKeys, cancellationToken));
            PrintChange(previous, limit);
        });
    }

    private static async Task<Limit?> Find(IKeyspaceAdministration admin, Limit subject, CancellationToken cancellationToken)
    {
        try
        {
            return (await admin.ListLimitsAsync(cancellationToken)).Select(static status => status.Limit)
                .FirstOrDefault(limit => (limit.HasUser, limit.User, limit.Prefix) == (subject.HasUser, subject.User, subject.Prefix));
        }
        catch (GranaryException exception) when (exception.Reason == FailureReason.TooManyRequests)
        {
            // An administrator who has exceeded their own rate must still be able to raise it.
            Reports.Warn(["the previous limit cannot be shown, because your request rate is exceeded"]);
            return null;
        }
    }

    private static void PrintChange(Limit? previous, Limit limit)
    {
        var scope = limit is { HasUser: false, Prefix.IsEmpty: true } ? " (the whole keyspace)" : "";
        Console.WriteLine($"The limit is set. The {SubjectOf(limit)}{scope} is limited to {MaximaOf(limit)}.");
        if (previous is null || previous.Equals(limit))
        {
            return;
        }

        Console.WriteLine($"The previous limit was {MaximaOf(previous)}.");
        if (previous.MaxBytes > 0 && limit.MaxBytes == 0)
        {
            Console.WriteLine($"The size is no longer limited. To keep both limits, add --max-bytes {previous.MaxBytes}.");
        }

        if (previous.MaxKeys > 0 && limit.MaxKeys == 0)
        {
            Console.WriteLine($"The number of keys is no longer limited. To keep both limits, add --max-keys {previous.MaxKeys}.");
        }
    }

    private static Command List()
    {
        var json = Reports.JsonOption();
        return ServerArguments.WithAction(new Command("list", "Show the limits, and the usage of each quota.") { json }, async (parsed, admin, cancellationToken) =>
        {
            var limits = await admin.ListLimitsAsync(cancellationToken);
            if (parsed.GetValue(json))
            {
                Reports.PrintJson(new LimitListResponse { Limits = { limits } });
            }
            else if (limits.Count == 0)
            {
                Console.WriteLine("No limits are set.");
            }
            else
            {
                Reports.Print(Reports.Table(1, ["limit of", "keys", "max keys", "bytes", "max bytes", "max requests/s"], limits.Select(RowOf)));
            }
        });
    }

    private static Command Remove()
    {
        var (prefix, user) = SubjectOptions();
        return ServerArguments.WithAction(new Command("remove", "Remove the limit of a prefix or a user.") { prefix, user }, async (parsed, admin, cancellationToken) =>
        {
            await ((parsed.GetValue(prefix), parsed.GetValue(user)) switch
            {
                ({ } text, null) => admin.RemoveQuotaAsync(KeyText.Unescape(text).Memory, cancellationToken),
                (null, { } name) => admin.RemoveRateLimitAsync(name, cancellationToken),
                _ => throw UsageErrors.Exception("pass either --prefix or --for-user"),
            });
            Console.WriteLine("The limit is removed.");
        });
    }

    private static (Option<string> Prefix, Option<string> User) SubjectOptions() => (
        new("--prefix") { Description = @"The prefix of a quota; """" for the whole keyspace. \xNN stands for any byte.", HelpName = "PREFIX" },
        new("--for-user") { Description = "The user of a request rate.", HelpName = "NAME" });

    private static string SubjectOf(Limit limit) =>
        limit.HasUser ? $"user {Reports.Name(limit.User)}" : $"prefix {KeyText.Quoted(limit.Prefix)}";

    private static string MaximaOf(Limit limit)
    {
        (long Value, string Unit)[] maxima =
        [
            (limit.MaxKeys, "keys"),
            (limit.MaxBytes, $"bytes ({Reports.Size(limit.MaxBytes)})"),
            (limit.MaxRequestsPerSecond, "requests per second on each member"),
        ];
        return string.Join(" and ", from max in maxima where max.Value > 0 select $"{Reports.Count(max.Value)} {max.Unit}");
    }

    private static string[] RowOf(LimitStatus status) => status.Limit is { HasUser: true } rate
        ? [SubjectOf(rate), "", "", "", "", Reports.Count(rate.MaxRequestsPerSecond)]
        :
        [
            SubjectOf(status.Limit),
            status.Counting ? "counting" : Reports.Count(status.UsedKeys),
            status.Limit.MaxKeys == 0 ? "" : Reports.Count(status.Limit.MaxKeys),
            status.Counting ? "counting" : Reports.Size(status.UsedBytes),
            status.Limit.MaxBytes == 0 ? "" : Reports.Size(status.Limit.MaxBytes),
            "",
        ];
}
