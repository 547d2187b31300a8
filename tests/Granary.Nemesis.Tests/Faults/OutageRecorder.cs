using System.Collections.Concurrent;
using System.Globalization;
using System.Text.RegularExpressions;
using Granary.Nemesis.Tests.Histories;

namespace Granary.Nemesis.Tests.Faults;

/// <summary>Records when members were not healthy, on the clock of the history. It is thread-safe.</summary>
internal sealed partial class OutageRecorder
{
    // A member's log arrives later than the errors of its calls.
    private static readonly TimeSpan LogDelay = TimeSpan.FromSeconds(1);

    private readonly Journal _journal;
    private readonly bool _isPostgres;
    private readonly ConcurrentQueue<Outage> _ended = new();
    private readonly ConcurrentDictionary<Server, TimeSpan> _downSince = new();
    private readonly ConcurrentDictionary<(Server, string? Store), TimeSpan> _receivingSince = new();
    private readonly ConcurrentDictionary<Server, bool> _isExiting = new();
    private int _snapshotLoads;

    public OutageRecorder(MemberGroup group, Journal journal)
    {
        (_journal, _isPostgres) = (journal, group is PostgresGroup);
        foreach (var server in group.Servers)
        {
            server.OnLogLine = line => OnLogLine(server, line);
        }
    }

    public IReadOnlyList<Outage> Outages =>
        [.. _ended, .. _downSince.Select(static down => new Outage(down.Key.Endpoint, OutageKind.Down, down.Value, TimeSpan.MaxValue))];

    /// <summary>The member that last logged its election. During a fault, neither the members nor the database may respond.</summary>
    public Server? LastElected { get; private set; }

    public int SnapshotLoads => _snapshotLoads;

    /// <summary>Starts an outage that lasts until the member is ready again.</summary>
    public void GoesDown(Server server) => _downSince.TryAdd(server, _journal.Now);

    /// <summary>Whether a fault has ended the member, or has given it a reason to exit.</summary>
    public bool IsDown(Server server) => _downSince.ContainsKey(server);

    /// <summary>Whether the member has failed because its disk is full, and still runs.</summary>
    public bool IsExiting(Server server) => server.IsRunning && _isExiting.GetValueOrDefault(server);

    /// <summary>Records an outage of some members for the duration of a fault.</summary>
    public async Task During(OutageKind kind, IEnumerable<Server> servers, Func<Task> fault, OutageCause cause = default)
    {
        var start = _journal.Now;
        await fault();
        servers.ToList().ForEach(server => End(server, kind, start, cause));
    }

    [GeneratedRegex(@"\bstore ([a-z]+): ")]
    private static partial Regex StorePrefix();

    [GeneratedRegex(@" in ([0-9.]+) s\.")]
    private static partial Regex LoadTime();

    private void OnLogLine(Server server, string line)
    {
        var store = StorePrefix().Match(line) is { Success: true } prefix ? prefix.Groups[1].Value : null;
        if (Server.IsReadyLine(line) && _downSince.TryRemove(server, out var since))
        {
            _isExiting[server] = false;
            End(server, OutageKind.Down, since);
        }
        else if (Says("This member is the leader") || Says("Became the leader"))
        {
            LastElected = server;
        }
        else if (Says("Receiving a snapshot"))
        {
            _receivingSince.TryAdd((server, store), _journal.Now);
        }
        else if (Says("Loaded the snapshot") || Says("Loaded the base snapshot"))
        {
            Interlocked.Increment(ref _snapshotLoads);

            // The writes fail when the load starts. On a slow disk, that is long before its first line of progress.
            var seconds = LoadTime().Match(line) is { Success: true } time ? time.Groups[1].Value : "0";
            var start = _journal.Now - TimeSpan.FromSeconds(double.Parse(seconds, CultureInfo.InvariantCulture));
            _ended.Enqueue(new(server.Endpoint, OutageKind.Snapshot, start, _journal.Now) { Store = store });
            if (_receivingSince.TryRemove((server, store), out var firstChunk))
            {
                _ended.Enqueue(Outage.CatchingUp(server.Endpoint, firstChunk, _journal.Now) with { Store = store });
            }
        }
        else if (store is null && Says("can no longer use the log") && Says("is full"))
        {
            // It exits if it must lead without disk space.
            _downSince.TryAdd(server, _journal.Now - LogDelay);
            _isExiting[server] = true;
        }
        else if (_isPostgres && Says("which the log no longer contains"))
        {
            // It restarts its server if its next record was dropped.
            _downSince.TryAdd(server, _journal.Now - LogDelay);
        }

        bool Says(string words) => line.Contains(words, StringComparison.Ordinal);
    }

    private void End(Server server, OutageKind kind, TimeSpan start, OutageCause cause = default) =>
        _ended.Enqueue(new(server.Endpoint, kind, start, _journal.Now) { Cause = cause });
}
