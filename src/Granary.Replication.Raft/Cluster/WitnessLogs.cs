using Granary.Replication.Raft.Wire;
using Microsoft.Extensions.Logging;

namespace Granary.Replication.Raft.Cluster;

/// <summary>How full the witnesses' logs are, as they report it with each response. It is thread-safe.</summary>
/// <remarks>
/// While a full member is down, a witness has the only second copy of each new entry, and must keep it. The leader rejects writes when that
/// log is full. If it proposed them instead, they would block every later entry, including the one that removes a lost member.
/// </remarks>
/// <param name="lifetime">How long a report is valid.</param>
/// <param name="clock">Measures that time.</param>
/// <param name="logger">Logs when a log is half full, and when it has shrunk again.</param>
internal sealed partial class WitnessLogs(TimeSpan lifetime, TimeProvider clock, ILogger logger)
{
    private readonly Lock _gate = new();
    private readonly Dictionary<ulong, (WitnessLog Log, long Timestamp)> _reports = [];

    /// <summary>The valid reports.</summary>
    public IReadOnlyList<(ulong Member, WitnessLog Log)> Current
    {
        get
        {
            lock (_gate)
            {
                return _reports.Count == 0 ? [] : [.. _reports.Where(IsValid).Select(static report => (report.Key, report.Value.Log))];
            }
        }
    }

    /// <summary>The bytes that every witness still has space for.</summary>
    public long FreeBytes => Current.Min(static report => (long?)report.Log.LimitBytes - report.Log.Bytes) ?? long.MaxValue;

    /// <summary>Describes each log that is more than half full.</summary>
    public IEnumerable<string> Warnings =>
        Current.Where(static one => IsHalfFull(one.Log)).Select(static one => Describe(one.Member, one.Log));

    public void Record(ulong member, WitnessLog log)
    {
        bool wasHalfFull;
        lock (_gate)
        {
            wasHalfFull = _reports.TryGetValue(member, out var previous) && IsHalfFull(previous.Log);
            _reports[member] = (log, clock.GetTimestamp());
        }

        if (IsHalfFull(log) && !wasHalfFull)
        {
            LogFilling(logger, Describe(member, log));
        }
        else if (wasHalfFull && !IsHalfFull(log))
        {
            LogShrunk(logger, member);
        }
    }

    private static bool IsHalfFull(WitnessLog log) => log.Bytes > log.LimitBytes / 2;

    private static string Describe(ulong member, WitnessLog log) =>
        $"witness {member:x} keeps {log.Bytes >> 20} MiB of log for a member that is down or lagging, and writes stop at " +
        $"{log.LimitBytes >> 20} MiB: start or remove that member, or raise --witness-log-bytes";

    [LoggerMessage(50, LogLevel.Warning, "{Warning}")]
    private static partial void LogFilling(ILogger logger, string warning);

    [LoggerMessage(51, LogLevel.Information, "The log of witness {Member:x} is less than half full again.")]
    private static partial void LogShrunk(ILogger logger, ulong member);

    private bool IsValid(KeyValuePair<ulong, (WitnessLog Log, long Timestamp)> report) =>
        clock.GetElapsedTime(report.Value.Timestamp) < lifetime;
}
