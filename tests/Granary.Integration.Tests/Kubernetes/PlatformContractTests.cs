using Granary.Protos;
using Grpc.Core;
using static Granary.TestSupport.Utf8Text;

namespace Granary.Integration.Tests.Kubernetes;

/// <summary>
/// What Kamaji, vcluster and HyperShift need from an external etcd: their own calls, and an API server with their flags and certificates.
/// The platforms themselves do not run.
/// </summary>
[Needs(Need.Kubernetes)]
public sealed class PlatformContractTests : IntegrationTest
{
    private const string ConfigMaps = "/api/v1/namespaces/kube-public/configmaps";
    private const string Events = "/api/v1/namespaces/kube-public/events";

    private static CallOptions Call => new(cancellationToken: Cancellation);

    [Fact]
    public async Task Kamaji_sets_up_a_user_whose_API_server_never_compacts_and_removes_it()
    {
        const string Schema = "default_tenant";
        await using var store = new HostedStore();
        var password = Path.Combine(store.Home, "password");
        await File.WriteAllTextAsync(password, "unused", Cancellation);
        await store.Start(Cancellation, "--root-password-file", password, "--auto-compaction-retention=10s");
        var root = store.Connect("root");
        var auth = new Auth.AuthClient(root);
        var kv = new KV.KVClient(root);

        // It looks for each object before it creates it, and recognizes these errors.
        Assert.True((await auth.AuthStatusAsync(new(), Call)).Enabled);
        await AssertFails(auth.UserGetAsync(new() { Name = Schema }, Call), "etcdserver: user name not found");
        await auth.UserAddAsync(new() { Name = Schema, Options = new() { NoPassword = true } }, Call);
        await AssertFails(auth.RoleGetAsync(new() { Role = Schema }, Call), "etcdserver: role name not found");
        await auth.RoleAddAsync(new() { Name = Schema }, Call);
        var keys = Under($"/{Schema}/");
        var permission = new Permission { PermType = Permission.Types.Type.Readwrite, Key = keys.Key, RangeEnd = keys.RangeEnd };
        await auth.RoleGrantPermissionAsync(new() { Name = Schema, Perm = permission }, Call);
        await auth.UserGrantRoleAsync(new() { User = Schema, Role = Schema }, Call);
        Assert.Equal([Schema], (await auth.UserGetAsync(new() { Name = Schema }, Call)).Roles);

        var tenant = new KV.KVClient(store.Connect(Schema));
        await using (var api = await store.StartApi(Schema, Cancellation, $"--etcd-prefix=/{Schema}", "--etcd-compaction-interval=0"))
        {
            await AssertStores(api, ConfigMaps, kv, $"/{Schema}/configmaps/");
            await AssertFails(tenant.PutAsync(new() { Key = Bytes("/another/key") }, Call), "etcdserver: permission denied");
            var revision = (await kv.RangeAsync(keys, Call)).Header.Revision;
            await Eventually.Holds("the store compacts by itself", () => IsCompacted(kv, revision - 1), Generous, Cancellation);
            await AssertStores(api, Events, kv, $"/{Schema}/events/");
        }

        await auth.RoleDeleteAsync(new() { Role = Schema }, Call);
        Assert.NotEqual(0, (await kv.DeleteRangeAsync(new() { Key = keys.Key, RangeEnd = keys.RangeEnd }, Call)).Deleted);
        await auth.UserDeleteAsync(new() { Name = Schema }, Call);
        await AssertFails(tenant.RangeAsync(keys, Call), "etcdserver: permission denied");
    }

    [Fact]
    public async Task Vcluster_has_the_fixed_prefix_and_restores_by_deleting_putting_and_compacting()
    {
        await using var store = new HostedStore();
        await store.Start(Cancellation);
        var kv = new KV.KVClient(store.Connect("syncer"));
        await using var api = await store.StartApi("apiserver-etcd-client", Cancellation);
        var saved = await AssertStores(api, ConfigMaps, kv, "/registry/configmaps/");
        var snapshot = await kv.RangeAsync(Under("/"), Call);
        await AssertStores(api, Events, kv, "/registry/events/");

        await api.StopApi(Cancellation);
        await kv.DeleteRangeAsync(new() { Key = Bytes("/"), RangeEnd = Bytes("0") }, Call);
        var revision = 0L;
        foreach (var one in snapshot.Kvs)
        {
            var isAbsent = new Compare { Key = one.Key, Target = Compare.Types.CompareTarget.Mod, ModRevision = 0 };
            var put = new RequestOp { RequestPut = new() { Key = one.Key, Value = one.Value } };
            var response = await kv.TxnAsync(new() { Compare = { isAbsent }, Success = { put } }, Call);
            Assert.True(response.Succeeded);
            revision = response.Header.Revision;
        }

        await kv.CompactAsync(new() { Revision = revision, Physical = true }, Call);
        Assert.True(await IsCompacted(kv, snapshot.Header.Revision));
        await api.RestartApi("--etcd-prefix=/registry", Cancellation);
        Assert.Equal(saved, await api.Names(ConfigMaps, pageSize: 1000, Cancellation));
        Assert.Empty(await api.Names(Events, pageSize: 1000, Cancellation));
    }

    [Fact]
    public async Task HyperShift_has_one_endpoint_and_a_client_secret_also_under_a_rate_limit()
    {
        await using var store = new HostedStore();
        await store.Start(Cancellation, "--allow-client=etcd-client", "--max-rate=100", "--max-byte-rate=1MB");
        var kv = new KV.KVClient(store.Connect("etcd-client"));
        await using var api = await store.StartApi("etcd-client", Cancellation, "--etcd-prefix=kubernetes.io", "--event-ttl=3h");
        await AssertStores(api, ConfigMaps, kv, "/kubernetes.io/configmaps/");
        await AssertStores(api, Events, kv, "/kubernetes.io/events/");
        Assert.All((await kv.RangeAsync(Under("/kubernetes.io/events/"), Call)).Kvs, static stored => Assert.NotEqual(0, stored.Lease));
        Assert.Equal(100, (await store.Status(Cancellation)).Settings.MaxRequestsPerSecond);
    }

    private static RangeRequest Under(string prefix) => new() { Key = Bytes(prefix), RangeEnd = Bytes(prefix[..^1] + "0") };

    private static async Task AssertFails<T>(AsyncUnaryCall<T> call, string error) =>
        Assert.Equal(error, (await Assert.ThrowsAsync<RpcException>(() => call.ResponseAsync)).Status.Detail);

    /// <summary>Creates, lists and watches objects, and finds them in the store.</summary>
    private static async Task<IReadOnlyCollection<string>> AssertStores(ControlPlane api, string path, KV.KVClient kv, string prefix)
    {
        await using var writer = await ObjectWriter.Start(api, path, "object", Cancellation);
        await writer.AwaitMore(Cancellation);
        var names = await writer.Finish(Cancellation);
        var stored = await kv.RangeAsync(Under(prefix + "kube-public/"), Call);
        Assert.Equal(names, stored.Kvs.Select(static one => one.Key.ToStringUtf8().Split('/')[^1]));
        return names;
    }

    private static async Task<bool> IsCompacted(KV.KVClient kv, long revision)
    {
        try
        {
            await kv.RangeAsync(new() { Key = Bytes("any"), Revision = revision }, Call);
            return false;
        }
        catch (RpcException exception) when (exception.StatusCode == StatusCode.OutOfRange)
        {
            return true;
        }
    }
}
