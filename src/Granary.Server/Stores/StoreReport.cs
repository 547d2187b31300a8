using System.Globalization;
using Granary.Protos.Admin;
using Granary.Security.Tls;
using Granary.Server.Commands;

namespace Granary.Server.Stores;

/// <summary>Describes named stores for people.</summary>
internal static class StoreReport
{
    public static void PrintList(StoreListResponse listed)
    {
        if (listed.Stores.Count == 0)
        {
            Console.WriteLine("There are no named stores. `granary store create NAME` creates one.");
        }
        else
        {
            string[] heads = ["store", "state", "endpoint", "replicas", "leader", "size", "revision"];
            Reports.Print(Reports.Table(5, heads, listed.Stores.Select(RowOf)));
        }

        // A table of its own, so that both fit a terminal.
        var busy = listed.Stores.Where(static store => store.Load is { Requests: > 0 } or { SentBytes: > 0 }).ToList();
        if (busy.Count > 0)
        {
            Reports.Print(Reports.Table(1, ["per second", "requests", "written", "sent", "delayed", "rejected"], busy.Select(LoadRowOf)));
        }

        foreach (var line in listed.Stores.SelectMany(LinesAbout))
        {
            Console.WriteLine(line);
        }

        Reports.Print(Reports.Table(2, ["member", "state", "replicas", "max replicas", "leaders"], listed.Members.Select(RowOf)));
        foreach (var member in listed.Members)
        {
            member.Warnings.ToList().ForEach(warning => Console.WriteLine($"{Reports.Name(member.Name)}: warning: {warning}"));
        }
    }

    public static void Warn(IEnumerable<StoreMember> members) =>
        Reports.Warn(members.SelectMany(static member => member.Warnings.Select(text => $"member {Reports.Name(member.Name)}: {text}")));

    public static void PrintDetails(StoreStatus store)
    {
        var settings = store.Settings;
        Console.WriteLine($"The store {store.Name} (ID {store.Id:x16}) is {Lower(store.State)}.");
        if (store.PurgeTime == 0)
        {
            Field("endpoints", string.Join(',', store.Endpoints));
            Field("leader", store.Leader.Length > 0 ? Reports.Name(store.Leader) : "none");
            Field("size", $"{Reports.Size(store.SizeBytes)} at revision {store.Revision}");
            Field("replicas", $"{store.Replicas.Count} of {settings.Replicas}: {string.Join("; ", store.Replicas.Select(Describe))}");
        }

        if (store.Load is { } load)
        {
            var bytes = $"{Reports.Size((long)load.WrittenBytes)} written and {Reports.Size((long)load.SentBytes)} sent";
            Field("load", $"{Rate(load.Requests)} requests, {bytes} per second");
        }

        Field("rates", DescribeRates(settings));
        Field("quota", settings.QuotaBytes < 0 ? "none" : Reports.Size(settings.QuotaBytes));
        Field("history", Describe(settings.Retention));
        Field("clients", string.Join(", ", settings.Clients.CommonNames.Select(Reports.Name).DefaultIfEmpty("*")));
        foreach (var authority in StoreAuthorities.Load(settings.Trust?.Certificates.Select(static der => der.Memory) ?? []))
        {
            Field("CA", $"{Reports.Name(authority.Subject)}, valid until {Time(authority.NotAfter)}");
        }

        foreach (var note in NotesOf(store))
        {
            Field("note", note);
        }

        foreach (var warning in store.Condition?.Warnings ?? [])
        {
            Field("warning", warning);
        }

        static void Field(string label, string text) => Console.WriteLine($"  {label + ':',-11}{text}");
    }

    /// <summary>The replicas that are not serving, and what keeps them from it.</summary>
    public static string ProgressOf(StoreStatus store)
    {
        var changing = store.Replicas.Where(static replica => replica is not { Phase: StoreReplica.Types.Phase.Serving, Open: true });
        var isProceeding = store.Condition is { Reason: StoreCondition.Types.Reason.ReplicasMoving };
        return string.Join("; ", [Lower(store.State), .. changing.Select(Describe), .. isProceeding ? [] : NotesOf(store)]);
    }

    /// <summary>The notes and warnings of a store, each with its name.</summary>
    public static IEnumerable<string> LinesAbout(StoreStatus store) =>
        NotesOf(store).Concat(store.Condition?.Warnings.Select(static text => $"warning: {text}") ?? [])
            .Select(line => $"{store.Name}: {line}");

    public static string Describe(PlannedMove move) => (Reports.Name(move.From), Reports.Name(move.To)) switch
    {
        ("", var to) => $"{move.Store}: add a replica on {to}",
        (var from, "") => $"{move.Store}: remove the replica on {from}",
        var (from, to) when from == to => $"{move.Store}: rebuild the replica on {to}",
        var (from, to) => $"{move.Store}: move a replica from {from} to {to}",
    };

    public static string Describe(StoreReplica replica) => Reports.Name(replica.Member) + replica switch
    {
        { Phase: StoreReplica.Types.Phase.Leaving } => " is leaving",
        { Open: true } => $" is {Lower(replica.Phase)} at revision {replica.Revision}",
        { Phase: StoreReplica.Types.Phase.Joining } => $" is joining, and has received {Reports.Size(replica.ReceivedBytes)}",
        { Revision: > 0 } => $" is not open, and has revision {replica.Revision}",
        _ => " is not open",
    };

    public static string Time(DateTimeOffset time) => time.ToString("u", CultureInfo.InvariantCulture);

    // A member of an earlier release reports no condition.
    private static IEnumerable<string> NotesOf(StoreStatus store)
    {
        if (store.PurgeTime != 0)
        {
            return [$"its data is kept until {Time(DateTimeOffset.FromUnixTimeSeconds(store.PurgeTime))}"];
        }

        var failures = store.Replicas.Where(static replica => replica.Error.Length > 0)
            .Select(static replica => $"the replica on {Reports.Name(replica.Member)} is not open: {replica.Error}");
        string[] notes = [store.Condition?.Detail ?? "", .. failures, .. store.Errors, store.Condition?.NextStep ?? ""];
        return notes.Where(static note => note.Length > 0).Distinct();
    }

    private static string Describe(StoreRetention retention) => retention switch
    {
        { Revisions: > 0 } => $"{Reports.Count(retention.Revisions)} revisions",
        { Milliseconds: 0 } => "kept until a client compacts it",
        _ when retention.Milliseconds % TimeSpan.MillisecondsPerHour == 0 => $"{retention.Milliseconds / TimeSpan.MillisecondsPerHour}h",
        _ => FormattableString.Invariant($"{retention.Milliseconds / 1000.0}s"),
    };

    private static string DescribeRates(StoreSettings settings) => (settings.MaxRequestsPerSecond, settings.MaxBytesPerSecond) switch
    {
        (0, 0) => "not limited",
        (var requests, 0) => $"at most {Reports.Count(requests)} requests per second at each replica",
        (0, var bytes) => $"at most {Reports.Size(bytes)} per second at each replica",
        var (requests, bytes) => $"at most {Reports.Count(requests)} requests and {Reports.Size(bytes)} per second at each replica",
    };

    private static string Rate(double perSecond) => perSecond.ToString(perSecond < 10 ? "0.#" : "N0", CultureInfo.InvariantCulture);

    private static string[] LoadRowOf(StoreStatus store) =>
    [
        store.Name,
        Rate(store.Load.Requests),
        Reports.Size((long)store.Load.WrittenBytes),
        Reports.Size((long)store.Load.SentBytes),
        Rate(store.Load.Delayed),
        Rate(store.Load.Rejected),
    ];

    private static string Lower<T>(T value)
        where T : struct, Enum => value.ToString().ToLowerInvariant();

    private static string[] RowOf(StoreStatus store) =>
    [
        store.Name,
        Lower(store.State),
        store.Endpoints.FirstOrDefault(""),
        string.Join(", ", store.Replicas.Select(static replica =>
            Reports.Name(replica.Member) + (replica.Phase == StoreReplica.Types.Phase.Serving ? "" : $" ({Lower(replica.Phase)})"))),
        Reports.Name(store.Leader),
        store.Revision == 0 ? "" : Reports.Size(store.SizeBytes),
        store.Revision == 0 ? "" : store.Revision.ToString(CultureInfo.InvariantCulture),
    ];

    private static string[] RowOf(StoreMember member) =>
    [
        Reports.Name(member.Name),
        (member.Responds ? "up" : "down") + (member.Drained ? ", drained" : "") + (member.Zone.Length > 0 ? $", zone {member.Zone}" : ""),
        Reports.Count(member.Replicas),
        Reports.Count(member.MaxReplicas),
        Reports.Count(member.Leaders),
    ];
}
