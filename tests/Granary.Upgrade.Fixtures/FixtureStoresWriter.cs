using Granary.Protos.Admin;
using Grpc.Net.Client;
using static Granary.Upgrade.Fixtures.FixtureStores;

namespace Granary.Upgrade.Fixtures;

/// <summary>Writes <see cref="Fixture.Stores"/>: a cluster with a live and a deleted named store, and the backups of both.</summary>
internal static class FixtureStoresWriter
{
    /// <summary>Starts the members, fills the stores with different data, and kills the members. Returns the content.</summary>
    public static async Task<List<string>> Write(FixtureCluster cluster, CancellationToken cancellationToken)
    {
        var stores = new FixtureStores(cluster, cancellationToken);
        await stores.Start();
        await stores.Command("create", Live, PortOption(Live), "--quota-backend-bytes=1GiB", "--auto-compaction-retention=1000h");
        await stores.Command("create", Deleted, PortOption(Deleted), "--allow-client=*");
        await stores.Command("set", Deleted, "--auto-compaction-mode=revision", "--auto-compaction-retention=5000");
        await Fill(cluster.Members[0].Channel);

        using var deleted = Connect(Deleted);
        await (await Fill(deleted)).BulkDeletions();
        await AwaitBackup(deleted, cancellationToken);
        List<string> content = [.. await stores.Read(Deleted)];
        await stores.Command("delete", Deleted, "--yes");

        using var live = Connect(Live);
        var workload = await Fill(live);
        await new KeyspaceAdmin.KeyspaceAdminClient(live)
            .RangeSplitAsync(new RangeSplitRequest { Key = Utf8Text.Bytes("p") }, cancellationToken: cancellationToken);
        await workload.LimitsAndRanges("app/");
        await workload.BulkDeletions();
        await workload.Tail(updatesMember: false);
        await AwaitBackup(live, cancellationToken);

        content.AddRange(await stores.Read(Live));
        content.AddRange(await stores.ReadBackup(Live));
        content.AddRange(await stores.ReadBackup(Deleted));
        content.AddRange(await stores.ReadDefault());
        await Task.WhenAll(cluster.Members.Select(member => member.Kill(cancellationToken)));
        return content;

        async Task<Workload> Fill(GrpcChannel store)
        {
            var filled = new Workload(store.CreateCallInvoker(), cancellationToken);
            await filled.Seed();
            await filled.History();
            return filled;
        }
    }

    private static Task AwaitBackup(GrpcChannel store, CancellationToken cancellationToken)
    {
        var backup = new BackupAdmin.BackupAdminClient(store);
        return Eventually.Holds("the backup has the last revision", IsCurrent, TimeSpan.FromMinutes(1), cancellationToken);

        async Task<bool> IsCurrent()
        {
            var status = await backup.BackupStatusAsync(new BackupStatusRequest(), cancellationToken: cancellationToken);
            return status.Revision == status.Header.Revision;
        }
    }
}
