using Granary.Hosting.Startup;

namespace Granary.Hosting.Membership;

/// <summary>Wraps any engine's membership table, to exchange <see cref="SiloTraits"/>.</summary>
internal sealed class ObservedMembershipTable(IMembershipTable table, SiloTraitCache traits) : IMembershipTable
{
    public static void AddTo(IServiceCollection services) => services.Decorate<IMembershipTable>(static (table, provider) =>
        new ObservedMembershipTable(table, provider.GetRequiredService<SiloTraitCache>()));

    public async Task<MembershipTableData> ReadAll()
    {
        var rows = await table.ReadAllAsync();
        traits.Record(rows);
        return rows;
    }

    // A silo inserts only its own row. Orleans copies this field with the row, and has no use for it.
    public Task<bool> InsertRow(MembershipEntry entry, TableVersion tableVersion)
    {
        entry.UpdateZone = (int)traits.Local;
        return table.InsertRowAsync(entry, tableVersion);
    }

    public Task<bool> UpdateRow(MembershipEntry entry, string etag, TableVersion tableVersion) =>
        table.UpdateRowAsync(entry, etag, tableVersion);

    public Task InitializeMembershipTable(bool tryInitTableVersion) => table.InitializeMembershipTableAsync(tryInitTableVersion);

    public Task InitializeMembershipTableAsync(bool tryInitTableVersion, CancellationToken cancellationToken) =>
        table.InitializeMembershipTableAsync(tryInitTableVersion, cancellationToken);

    public Task DeleteMembershipTableEntries(string clusterId) => table.DeleteMembershipTableEntriesAsync(clusterId);

    public Task CleanupDefunctSiloEntries(DateTimeOffset beforeDate) => table.CleanupDefunctSiloEntriesAsync(beforeDate);

    public Task<MembershipTableData> ReadRow(SiloAddress key) => table.ReadRowAsync(key);

    public Task UpdateIAmAlive(MembershipEntry entry) => table.UpdateIAmAliveAsync(entry);
}
