using System.Diagnostics.CodeAnalysis;
using Granary.Client;
using Granary.Orleans.Storage;
using Orleans;
using Orleans.Runtime;

namespace Granary.Orleans.Indexes;

/// <summary>Finds out since when all silos of the cluster have written the entries of each index. It is thread-safe.</summary>
/// <remarks>
/// A silo stores its declarations before it joins, so a row without them is that of a silo that writes no entries. What happened before
/// this silo started is unknown: the membership table may have been cleaned up, or may be that of another cluster.
/// </remarks>
[SuppressMessage("Design", "CA1001", Justification = "The semaphore has no wait handle.")]
internal sealed class DeclaringSilos(
    IEnumerable<StateIndex> indexes, IGranaryClient client, IMembershipTable table, ILocalSiloDetails local, IndexKeys keys,
    StoredStates states)
{
    // A silo that has no row by then has failed to start. Generations count seconds.
    private const int AbandonedAfterSeconds = 24 * 60 * 60;

    private readonly SemaphoreSlim _reviewing = new(1);

    // The silos of the last review: the indexes of the live ones, and null for the dead ones.
    private Dictionary<SiloAddress, string[]?>? _silos;

    /// <summary>Null until the silo has declared its indexes.</summary>
    public SiloReview? Latest
    {
        get => Volatile.Read(ref field);
        private set => Volatile.Write(ref field, value);
    }

    public async Task<SiloReview> Declare(CancellationToken cancellationToken)
    {
        var ids = string.Join('\n', indexes.Select(static index => index.Id));
        await client.PutAsync(keys.DeclarationsOf(local.SiloAddress), ids, cancellationToken: cancellationToken);
        return await Review(cancellationToken);
    }

    public async Task<SiloReview> Review(CancellationToken cancellationToken)
    {
        await _reviewing.WaitAsync(cancellationToken);
        try
        {
            var areAllHere = await states.AreAllHere(cancellationToken);
            var before = await client.RangeAsync(keys.Recoveries, cancellationToken: cancellationToken);
            var recovered = before.KeyValues.SingleOrDefault()?.ModRevision ?? 0;
            var members = await table.ReadAllAsync(cancellationToken);
            var after = await client.RangeAsync(KeyRange.Prefix(keys.Declarations), cancellationToken: cancellationToken);
            var stored = after.KeyValues.ToDictionary(
                key => SiloAddress.FromParsableString(key.Key.ToString()[keys.Declarations.Length..]),
                static key => key.Value.ToString().Split('\n'));
            var writers = members.Members
                .Select(static row => (Silo: row.Item1.SiloAddress, IsDead: row.Item1.Status == SiloStatus.Dead))
                .Select(row => new Writer(row.Silo, row.IsDead, IndexesOf(row.Silo, row.IsDead, stored)))
                .ToList();
            var coverage = indexes.ToDictionary(
                static index => index,
                index => areAllHere ? CoverageOf(index, writers, recovered, after.Revision) : Coverage.DuringMove);
            _silos = writers.ToDictionary(static writer => writer.Silo, static writer => writer.IsDead ? null : writer.Indexes);
            Latest = new SiloReview(members.Version.Version, before.Revision, coverage);
            foreach (var silo in stored.Keys.Where(HasEnded))
            {
                await client.DeleteAsync(keys.DeclarationsOf(silo), cancellationToken: cancellationToken);
            }

            return Latest;
        }
        finally
        {
            _reviewing.Release();
        }
    }

    private bool HasEnded(SiloAddress silo) => _silos!.TryGetValue(silo, out var declared)
        ? declared is null
        : silo.Generation < local.SiloAddress.Generation - AbandonedAfterSeconds;

    // Returns null for a silo that cannot have written since the last review.
    private string[]? IndexesOf(SiloAddress silo, bool isDead, Dictionary<SiloAddress, string[]> stored)
    {
        if (_silos is not null && _silos.TryGetValue(silo, out var known))
        {
            return known;
        }

        return _silos is null && isDead ? null : stored.GetValueOrDefault(silo, []);
    }

    private Coverage CoverageOf(StateIndex index, List<Writer> writers, long recovered, long revision)
    {
        var others = writers.FindAll(writer => writer.Indexes is not null && !writer.Indexes.Contains(index.Id));
        if (others.Find(static writer => !writer.IsDead) is { } live)
        {
            return new Coverage(Since: long.MaxValue, live.Silo);
        }

        // The revision falls if the store is restored.
        var since = others.Count > 0 || Latest is null ? revision : Math.Min(revision, Latest.Coverage[index].Since);
        return new Coverage(Math.Max(since, recovered), SiloWithout: null);
    }

    private sealed record Writer(SiloAddress Silo, bool IsDead, string[]? Indexes);
}

/// <param name="Version">The version of the membership table.</param>
/// <param name="Revision">The result holds at least up to this revision.</param>
/// <param name="Coverage">The result for each index of this silo.</param>
internal sealed record SiloReview(long Version, long Revision, Dictionary<StateIndex, Coverage> Coverage);

/// <param name="Since">All writes after this revision have maintained the index, which is complete if its record reaches it.</param>
/// <param name="SiloWithout">A running silo that lacks the index, or null.</param>
internal sealed record Coverage(long Since, SiloAddress? SiloWithout)
{
    /// <summary>A state gets no entries when it moves in.</summary>
    public static readonly Coverage DuringMove = new(long.MaxValue, SiloWithout: null);
}
