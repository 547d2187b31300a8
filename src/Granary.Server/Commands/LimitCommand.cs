using System.CommandLine;
using Granary.Hosting.Configuration;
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
        var bytes = new Option<string>("--max-bytes") { Description = "For a prefix: the size of its current keys and values, such as 100MB or 1GiB.", HelpName = "SIZE" };
        var keys = new Option<string>("--max-keys") { Description = "For a prefix: the number of its keys.", HelpName = "N" };
        var rate = new Option<string>("--max-rate") { Description = "For a user: the requests per second that each member serves.", HelpName = "N" };
        var command = new Command("set", "Set the limit of a prefix or a user. It replaces the previous limit as a whole.") { prefix, user, bytes, keys, rate };
        return ServerArguments.WithAction(command, async (parsed, admin, cancellationToken) =>
        {
            var maxima = (Maximum(parsed, bytes, static text => FlagValues.Bytes(text)), Maximum(parsed, keys, Positive), Maximum(parsed, rate, Positive));
            await ((parsed.GetValue(prefix), parsed.GetValue(user), maxima) switch
            {
                ({ } text, null, (var maxBytes, var maxKeys, 0)) when maxBytes > 0 || maxKeys > 0 => admin.SetQuotaAsync(KeyText.Unescape(text).Memory, maxBytes, maxKeys, cancellationToken),
                (null, { } name, (0, 0, > 0 and var maxRate)) => admin.SetRateLimitAsync(name, maxRate, cancellationToken),
                _ => throw new SettingsException("pass either --prefix with --max-bytes or --max-keys, or --for-user with --max-rate"),
            });
            Console.WriteLine("The limit is set.");
        });

        static long Positive(string text) => FlagValues.PositiveInt(text);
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
                _ => throw new SettingsException("pass either --prefix or --for-user"),
            });
            Console.WriteLine("The limit is removed.");
        });
    }

    private static (Option<string> Prefix, Option<string> User) SubjectOptions() => (
        new("--prefix") { Description = @"The prefix of a quota; """" for the whole keyspace. \xNN stands for any byte.", HelpName = "PREFIX" },
        new("--for-user") { Description = "The user of a request rate.", HelpName = "NAME" });

    private static long Maximum(ParseResult parsed, Option<string> option, Func<string, long> parse)
    {
        try
        {
            return parsed.GetValue(option) is { } text ? parse(text) : 0;
        }
        catch (FormatException exception)
        {
            throw new SettingsException($"{option.Name}: {exception.Message}");
        }
    }

    private static string[] RowOf(LimitStatus status) => status.Limit is { HasUser: true } rate
        ? [$"user {Reports.Name(rate.User)}", "", "", "", "", Reports.Count(rate.MaxRequestsPerSecond)]
        :
        [
            $"prefix {KeyText.Quoted(status.Limit.Prefix)}",
            status.Counting ? "counting" : Reports.Count(status.UsedKeys),
            status.Limit.MaxKeys == 0 ? "" : Reports.Count(status.Limit.MaxKeys),
            status.Counting ? "counting" : Reports.Size(status.UsedBytes),
            status.Limit.MaxBytes == 0 ? "" : Reports.Size(status.Limit.MaxBytes),
            "",
        ];
}
