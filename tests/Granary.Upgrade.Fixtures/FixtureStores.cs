using Granary.Protos.Admin;
using Grpc.Net.Client;

namespace Granary.Upgrade.Fixtures;

/// <summary>The named stores of <see cref="Fixture.Stores"/>. Each line that this class reads starts with its source and a colon.</summary>
public sealed class FixtureStores(FixtureCluster cluster, CancellationToken cancellationToken)
{
    public const string Live = "live";
    public const string Deleted = "deleted";

    private const string Restored = "restored";

    // Ports are part of the catalog. The cluster's reservation of its peer ports covers these too.
    private const int FirstPort = 19_391;

    private static readonly string[] Names = [Live, Deleted, Restored];

    private string BackupUrl => new FixtureBackup(cluster.Home).Url;

    public static string PortOption(string store) => $"--port={PortOf(store, member: 0)}";

    public static GrpcChannel Connect(string store, int member = 0) => Channels.To($"http://127.0.0.1:{PortOf(store, member)}");

    public Task Start()
    {
        foreach (var (index, member) in cluster.Members.Index())
        {
            member.Flags.Add($"--store-port-offset={index * Names.Length}");
            member.Flags.Add($"--backup-url={BackupUrl}");

            // A century, so that no later test finds the deleted store purged.
            member.Flags.Add("--deleted-store-retention=876000h");
        }

        return Task.WhenAll(cluster.Members.Select(member => member.StartAgain(cancellationToken)));
    }

    /// <summary>Runs <c>granary store</c>, which must succeed.</summary>
    public async Task Command(params string[] arguments) =>
        FixtureWriter.Require(await Tool.Granary(cancellationToken, ["store", .. arguments, $"--endpoint={cluster.Members[0].Endpoint}"]));

    /// <summary>Reads the default store and its catalog of stores.</summary>
    public async Task<List<string>> ReadDefault()
    {
        var lines = await new Content(cluster.Members[0].Channel.CreateCallInvoker(), cancellationToken).ReadAll();
        foreach (var store in await List())
        {
            var members = string.Join(' ', store.Replicas.Select(static replica => replica.Member).Order(StringComparer.Ordinal));
            lines.Add($"store {store.Name} {store.Id:x} on [{members}], purge time {store.PurgeTime}, {Describe(store.Settings)}");
        }

        return From("default", lines);
    }

    /// <summary>Waits until a store serves, and reads it at one member.</summary>
    public async Task<List<string>> Read(string store, int member = 0) => From(store, await ReadContent(store, member));

    /// <summary>Creates a temporary store from a store's backup, and reads its settings and its content.</summary>
    public async Task<List<string>> ReadBackup(string store)
    {
        await Command("create", Restored, PortOption(Restored), $"--from={BackupUrl}/stores/{store}");
        var settings = (await List()).Single(static one => one.Name == Restored).Settings;
        var content = await ReadContent(Restored, member: 0);
        await Command("delete", Restored, "--purge", "--yes");
        return From($"backup of {store}", [Describe(settings), .. content]);
    }

    internal async Task<StoreStatus> AwaitServing(string store)
    {
        StoreStatus status = null!;
        await Eventually.Holds($"the store {store} serves", Serves, TimeSpan.FromMinutes(3), cancellationToken);
        return status;

        async Task<bool> Serves()
        {
            status = (await List()).Single(one => one.Name == store);
            return status.Leader.Length > 0 && status.Replicas.All(static replica => replica.Open);
        }
    }

    private async Task<IEnumerable<string>> ReadContent(string store, int member)
    {
        await AwaitServing(store);
        using var channel = Connect(store, member);
        return Content.WithoutIds(await new Content(channel.CreateCallInvoker(), cancellationToken).ReadAll());
    }

    private async Task<IEnumerable<StoreStatus>> List()
    {
        var admin = new StoreAdmin.StoreAdminClient(cluster.Members[0].Channel);
        var listed = await admin.StoreListAsync(new StoreListRequest { IncludeDeleted = true }, cancellationToken: cancellationToken);
        return listed.Stores.OrderBy(static store => store.Name, StringComparer.Ordinal);
    }

    internal static int PortOf(string store, int member) => FirstPort + Array.IndexOf(Names, store) + (member * Names.Length);

    // Field by field, because later releases add settings.
    private static string Describe(StoreSettings settings) =>
        $"replicas {settings.Replicas}, port {settings.Port}, quota {settings.QuotaBytes}, " +
        $"retention {settings.Retention?.Milliseconds} ms or {settings.Retention?.Revisions} revisions, " +
        $"clients {settings.Clients?.CommonNames}";

    private static List<string> From(string source, IEnumerable<string> lines) => [.. lines.Select(line => $"{source}: {line}")];
}
