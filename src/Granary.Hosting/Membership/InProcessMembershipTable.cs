namespace Granary.Hosting.Membership;

/// <summary>The membership table of a single server, with its one silo. If the server grows, the cluster's table replaces it.</summary>
/// <remarks>The silo writes its row only while it starts and while it stops, and the server grows only in between.</remarks>
internal sealed class InProcessMembershipTable : IMembershipTable
{
    private volatile MembershipTableData _own = new(new TableVersion(0, "0"));
    private volatile IMembershipTable? _cluster;

    /// <summary>Moves the silo's row. The version continues, because Orleans ignores a table that seems older than its copy.</summary>
    public async Task ContinueAs(IMembershipTable cluster, CancellationToken cancellationToken)
    {
        while (await cluster.ReadAllAsync(cancellationToken) is { Members: [] } empty)
        {
            var version = new TableVersion(_own.Version.Version + 1, empty.Version.VersionEtag);
            await cluster.InsertRowAsync(_own.Members[0].Item1, version, cancellationToken);
        }

        _cluster = cluster;
    }

    public Task InitializeMembershipTable(bool tryInitTableVersion) => Task.CompletedTask;

    public Task DeleteMembershipTableEntries(string clusterId) => Task.CompletedTask;

    public Task CleanupDefunctSiloEntries(DateTimeOffset beforeDate) =>
        _cluster?.CleanupDefunctSiloEntriesAsync(beforeDate, CancellationToken.None) ?? Task.CompletedTask;

    public Task<MembershipTableData> ReadRow(SiloAddress key) => _cluster?.ReadRowAsync(key, CancellationToken.None) ?? ReadAll();

    public Task<MembershipTableData> ReadAll() => _cluster?.ReadAllAsync(CancellationToken.None) ?? Task.FromResult(_own);

    public Task<bool> InsertRow(MembershipEntry entry, TableVersion tableVersion)
    {
        _own = new MembershipTableData(Tuple.Create(entry, tableVersion.VersionEtag), tableVersion);
        return Task.FromResult(true);
    }

    public Task<bool> UpdateRow(MembershipEntry entry, string etag, TableVersion tableVersion) =>
        _cluster?.UpdateRowAsync(entry, etag, tableVersion, CancellationToken.None) ?? InsertRow(entry, tableVersion);

    public Task UpdateIAmAlive(MembershipEntry entry)
    {
        _own.Members[0].Item1.IAmAliveTime = entry.IAmAliveTime;
        return Task.CompletedTask;
    }
}
