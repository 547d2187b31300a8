using System.Security.Cryptography;
using System.Text.Json;
using Granary.Integration.Tests.Kubernetes;

namespace Granary.Integration.Tests.Helm;

/// <summary>Installs the chart with Helm into the real Kubernetes control plane, and runs the resulting pods as processes.</summary>
/// <remarks>The pods share one loopback interface, so a release with several members sets <c>listenOnPodIP</c>.</remarks>
[Trait(Tier.Name, Tier.Full)]
[Needs(Need.Curl, Need.Helm, Need.Kubernetes, Need.NetworkNamespaces)]
public sealed class ChartInstallTests(SecuredStore store) : IntegrationTest, IClassFixture<SecuredStore>
{
    // YAML, JSON, a shell and the kubelet would each change this text if it were not escaped.
    private const string AwkwardText = """a "b" 'c' \n #d $(POD_NAME) $$ {{e}} é""";

    private const string Open = "listenOnPodIP: true\ntrustedNetwork: true";

    [Fact]
    [Needs(Need.Etcd)]
    public async Task The_cluster_secret_closes_the_members_and_serves_the_Jobs_the_replicas_and_the_names_of_the_Services()
    {
        const string Values = """
            listenOnPodIP: true
            replicas: 1
            readReplicas: {count: 1}
            clusterSecret: {existingSecret: shared, secretKey: text}
            auth: {enabled: true, existingSecret: root}
            stores: {team-a: {port: 12379, allowClients: ["*"]}}
            """;
        await using var release = await Release.Prepare(store.Kubernetes, "closed");
        var files = await release.CreateClusterSecret("shared", "text");
        await release.CreateSecret("root", ("password", "secret"));

        Assert.Contains("granary certificate", await release.Apply(Values), StringComparison.Ordinal);
        await release.Kubelet.RunUntil(
            "the replica is ready", () => Task.FromResult(release.Kubelet.Pods.Count(pod => pod.Status.IsReady) == 2), Cancellation);

        await release.Etcdctl([.. files, "--endpoints=https://granary.closed.svc:12379", "put", "color", "red"]);
        await release.Etcdctl([.. files, "--endpoints=https://granary.closed.svc:2379", "--user=root:secret", "put", "color", "blue"]);
        foreach (var host in (string[])["granary.closed.svc", "granary-read.closed.svc", release.Kubelet.Pods[0].Address])
        {
            string[] curl = ["curl", "--silent", "--show-error", $"https://{host}:2379/kv/color"];
            string[] admitted = [.. curl, .. files.SelectMany(static flag => flag.Split('=', 2))];
            Assert.Equal("blue", (await release.Node.Run([.. admitted, "--user", "root:secret"], Cancellation)).All.Trim());
            Assert.Contains("user name is empty", (await release.Node.Run(admitted, Cancellation)).All, StringComparison.Ordinal);
        }

        foreach (var port in (int[])[2379, 2380, 12379])
        {
            string[] stranger = ["curl", "--insecure", $"https://granary.closed.svc:{port}/version"];
            Assert.NotEqual(0, (await release.Node.Run(stranger, Cancellation)).ExitCode);
        }

        var removal = await release.TryApply(Open, "replicas=1");
        Assert.Contains("cannot add or remove clusterSecret", removal.Error, StringComparison.Ordinal);
    }

    [Fact]
    [Needs(Need.Etcd)]
    public async Task Raft_members_form_a_cluster_with_TLS_authentication_and_backup_and_survive_a_rolling_upgrade()
    {
        const string Values = """
            listenOnPodIP: true
            tls: {client: {existingSecret: server, clientCertAuth: true}, peer: {existingSecret: peer}}
            auth: {enabled: true, existingSecret: root, clientCertSecret: job}
            backup: {url: "file:///backup", interval: 1s, existingClaim: backup, encryption: {existingSecret: backup-key}}
            """;
        await using var release = await Release.Prepare(store.Kubernetes, "secure");
        var files = release.Node.Volume("files");
        var authority = new Authority(files, "ca");
        var client = authority.Issue("client", hasAddress: false);
        var backupKey = Path.Combine(files, "backup.key");
        await File.WriteAllTextAsync(backupKey, RandomNumberGenerator.GetHexString(64) + "\n", Cancellation);
        await release.CreateTlsSecret("server", authority, authority.Issue("server", "granary.secure.svc", hasAddress: false));
        await release.CreateTlsSecret("peer", authority, authority.Issue("peer", "*.granary-peers.secure.svc", hasAddress: false));
        await release.CreateTlsSecret("job", authority, client);
        await release.CreateSecret("root", ("password", "secret"));
        await release.CreateSecret("backup-key", ("key", await File.ReadAllTextAsync(backupKey, Cancellation)));

        Assert.Contains("https://granary.secure.svc:2379", await release.Apply(Values), StringComparison.Ordinal);

        string[] anonymous = ["--endpoints=https://granary.secure.svc:2379", $"--cacert={authority.CertificateFile}", $"--cert={client.CertificateFile}", $"--key={client.KeyFile}"];
        string[] root = [.. anonymous, "--user=root:secret"];
        Assert.Equal(["granary-0", "granary-1", "granary-2"], (await StartedMembers(release, root)).Keys);
        Assert.Contains("permission denied", (await release.TryEtcdctl([.. anonymous, "put", "color", "red"])).Error, StringComparison.Ordinal);
        await release.Etcdctl([.. root, "put", "color", "blue"]);

        await release.Apply(Values, "logFormat=text");

        Assert.Equal(6, release.Kubelet.Pods.Count);
        Assert.Equal("blue", await release.Etcdctl([.. root, "get", "color", "--print-value-only"]));
        var backup = $"file://{release.Node.Volume("backup")}";
        await release.Etcdctl([.. root, "del", "color"]);
        await Eventually.Holds(
            "the backup has the deletion",
            async () =>
                (await Tool.Granary(
                    Cancellation, "backup", "changes", backup, "--deletions", "--key-file",
                    backupKey)).Output.Contains("color", StringComparison.Ordinal),
            Generous,
            Cancellation);
        Assert.NotEqual(0, (await Tool.Granary(Cancellation, "backup", "verify", backup)).ExitCode);
    }

    [Fact]
    [Needs(Need.Etcd)]
    public async Task A_declared_store_is_protected_and_outlives_its_entry_and_its_hosts_are_not_removed_unconfirmed()
    {
        const string Values = """
            listenOnPodIP: true
            replicas: 1
            tls: {client: {existingSecret: server, clientCertAuth: true}}
            auth: {enabled: true, existingSecret: root, clientCertSecret: job}
            podLabels: {topology.kubernetes.io/zone: west}

            """;
        const string Declared = Values + "stores: {team-a: {port: 12379, allowClients: [tenant], rootPassword: {existingSecret: team}}}";
        await using var release = await Release.Prepare(store.Kubernetes, "tenants");
        var authority = new Authority(release.Node.Volume("files"), "ca");
        var client = authority.Issue("tenant", hasAddress: false);
        await release.CreateTlsSecret("server", authority, authority.Issue("server", "granary.tenants.svc", hasAddress: false));
        await release.CreateTlsSecret("job", authority, authority.Issue("job", hasAddress: false));
        await release.CreateSecret("root", ("password", "secret\n"));
        await release.CreateSecret("team", ("password", "own"));
        string[] tenant =
        [
            "--endpoints=https://granary.tenants.svc:12379", $"--cacert={authority.CertificateFile}",
            $"--cert={client.CertificateFile}", $"--key={client.KeyFile}",
        ];

        await release.Apply(Declared);
        Assert.Contains("permission denied", (await release.TryEtcdctl([.. tenant, "put", "k", "v"])).Error, StringComparison.Ordinal);
        await release.Etcdctl([.. tenant, "--user=root:own", "put", "color", "blue"]);
        foreach (var kind in (string[])["service", "networkpolicy"])
        {
            Assert.Contains("port: 12379", await release.Kubectl("get", kind, "granary", "--output=yaml"), StringComparison.Ordinal);
        }

        await release.Apply(Values);
        await release.Apply(Declared, "stores.team-a.quotaBackendBytes=50M");
        Assert.Equal("blue", await release.Etcdctl([.. tenant, "--user=root:own", "get", "color", "--print-value-only"]));
        Assert.Contains("the loss of zone west", release.Kubelet.Jobs[^1].Log, StringComparison.Ordinal);
        Assert.Contains("50 MB", release.Kubelet.Jobs[^1].Log, StringComparison.Ordinal);
        Assert.Single(release.Kubelet.Pods);

        await release.Apply(Values, "readReplicas.count=1", "readReplicas.hostStores=true");
        Assert.Contains("run `granary store drain`", (await release.TryApply(Values)).Error, StringComparison.Ordinal);
        await release.Apply(Values, "readReplicas.confirmStoreHosts=0");
    }

    [Fact]
    [Needs(Need.Etcd)]
    public async Task Read_replicas_join_an_installed_release_without_restarting_its_voters()
    {
        const string Values = Open + "\nreplicas: 1";
        const string Replicas = "--endpoints=granary-read.readers.svc:2379";
        await using var release = await Release.Prepare(store.Kubernetes, "readers");
        await release.Apply(Values);

        await release.Apply(Values, "readReplicas.count=2");
        await release.Kubelet.RunUntil(
            "the replicas are ready", () => Task.FromResult(release.Kubelet.Pods.Count(pod => pod.Status.IsReady) == 3), Cancellation);

        await release.Etcdctl(Replicas, "put", "color", "blue");
        Assert.Equal("blue", await release.Etcdctl(Replicas, "get", "color", "--print-value-only"));
        Assert.Equal("blue", (await release.Node.Run(["curl", "http://granary-read.readers.svc:2379/kv/color"], Cancellation)).Output);
        Assert.Contains("\"isLearner\":true", await release.Etcdctl(Replicas, "endpoint", "status", "-w=json"), StringComparison.Ordinal);
        Assert.Equal(["granary-0", "granary-read-0", "granary-read-1"], (await StartedMembers(release, Replicas)).Keys);
        Assert.Equal(3, release.Kubelet.Pods.Count);
    }

    [Fact]
    [Needs(Need.Etcd)]
    public async Task Raft_members_are_added_removed_and_replaced_as_the_manual_describes()
    {
        const string Values = Open;
        const string FirstMember = "--endpoints=granary-0.granary-peers.scale.svc:2379";
        await using var release = await Release.Prepare(store.Kubernetes, "scale");
        await release.Apply(Values);

        Assert.Contains("run `etcdctl member add`", (await release.TryApply(Values, "replicas=4")).Error, StringComparison.Ordinal);
        Assert.Contains("engine cannot change", (await release.TryApply(Values, "engine=postgres", "postgres.existingSecret=db")).Error, StringComparison.Ordinal);

        await AddMember("granary-3");
        await release.Apply(Values, "replicas=4", "raft.confirmReplicas=4");
        var members = await StartedMembers(release, FirstMember);
        Assert.Equal(["granary-0", "granary-1", "granary-2", "granary-3"], members.Keys);

        await release.Etcdctl(FirstMember, "member", "remove", members["granary-3"]);
        await release.Kubelet.RunUntil(
            "the removed member exits", () => Task.FromResult(release.Kubelet.Pods[3].ExitCode is not null), Cancellation);
        await release.Apply(Values, "replicas=3", "raft.confirmReplicas=3");
        Assert.Equal(["granary-0", "granary-1", "granary-2"], (await StartedMembers(release, FirstMember)).Keys);

        // Neither change has restarted another member.
        Assert.Equal(4, release.Kubelet.Pods.Count);

        // The manual's steps for a lost volume.
        var lost = release.Kubelet.Pods[2];
        await release.Etcdctl(FirstMember, "member", "remove", members[lost.Name]);
        await release.Kubelet.RunUntil("the removed member exits", () => Task.FromResult(lost.ExitCode is not null), Cancellation);
        await AddMember(lost.Name);
        Directory.Delete(release.Node.Volume($"data-{lost.Name}"), recursive: true);
        await release.Kubectl("delete", "pod", lost.Name, "--wait=false");
        await release.Kubelet.RunUntil(
            "its new pod is ready", () => Task.FromResult(release.Kubelet.Pods is [_, _, _, _, { Status.IsReady: true }]), Cancellation);
        Assert.NotEqual(members[lost.Name], (await StartedMembers(release, FirstMember))[lost.Name]);

        Task AddMember(string name) => Eventually.Holds(
            "the cluster accepts a member",
            async () => (await release.TryEtcdctl(FirstMember, "member", "add", name, $"--peer-urls=https://{name}.granary-peers.scale.svc:2380")).ExitCode == 0,
            Generous,
            Cancellation);
    }

    [Fact]
    [Needs(Need.Etcd, Need.Postgres)]
    public async Task PostgreSQL_members_form_a_cluster_and_authentication_is_set_up_once()
    {
        const string Values = """
            listenOnPodIP: true
            trustedNetwork: true
            engine: postgres
            replicas: 2
            postgres: {existingSecret: db, schema: "My $(POD_NAME) #1"}
            persistence: {enabled: false}
            auth: {enabled: true, existingSecret: root}
            extraVolumes: [{name: socket, persistentVolumeClaim: {claimName: socket}}]
            extraVolumeMounts: [{name: socket, mountPath: /run/postgresql}]
            """;
        await using var release = await Release.Prepare(store.Kubernetes, "postgres");

        // The node cannot reach this machine's ports, so the members connect through a socket file.
        await using var database = await PostgresServer.Start(Cancellation);
        await database.Kill(Cancellation);
        await database.StartAgain(Cancellation, "-k", release.Node.Volume("socket"));
        await release.CreateSecret("db", ("connection", $"host=/run/postgresql port={database.Port} user=granary dbname=postgres"));
        await release.CreateSecret("root", ("password", AwkwardText + "\n"));

        await release.Apply(Values);

        static string[] Root(int member) => [$"--endpoints=granary-{member}.granary-peers.postgres.svc:2379", "--user=root", $"--password={AwkwardText}"];
        await release.Etcdctl([.. Root(0), "put", "color", "blue"]);
        Assert.Equal(1L, await database.Execute("SELECT count(*) FROM pg_namespace WHERE nspname = 'My $(POD_NAME) #1'", Cancellation));
        var auth = await release.Etcdctl([.. Root(1), "auth", "status"]);
        Assert.Contains("Authentication Status: true", auth, StringComparison.Ordinal);

        await release.Apply(Values, "replicas=3");

        Assert.Equal("blue", await release.Etcdctl([.. Root(2), "get", "color", "--print-value-only"]));
        Assert.Equal(auth, await release.Etcdctl([.. Root(2), "auth", "status"]));
        Assert.Contains("postgres.schema cannot change", (await release.TryApply(Values, "postgres.schema=other")).Error, StringComparison.Ordinal);

        await release.CreateSecret("wrong", ("password", "wrong"));
        Assert.NotEqual(0, (await release.TryApply(Values, "replicas=3", "auth.existingSecret=wrong")).ExitCode);
        Assert.Contains("root's password is not the one in the Secret", release.Kubelet.Jobs[^1].Log, StringComparison.Ordinal);
    }

    [Fact]
    [Needs(Need.Etcd)]
    public async Task A_member_listens_on_all_addresses_is_monitored_and_receives_values_unchanged()
    {
        // The Prometheus Operator's definition is not available here. This one accepts any fields.
        await store.Kubernetes.Create(
            """
            {"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": {"name": "servicemonitors.monitoring.coreos.com"},
             "spec": {"group": "monitoring.coreos.com", "scope": "Namespaced", "names": {"plural": "servicemonitors", "kind": "ServiceMonitor"},
              "versions": [{"name": "v1", "served": true, "storage": true,
               "schema": {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}}}]}}
            """,
            Cancellation);
        await using var release = await Release.Prepare(store.Kubernetes, "single");
        await release.Kubectl("wait", "--for=condition=Established", "crd/servicemonitors.monitoring.coreos.com", "--timeout=120s");
        var text = JsonSerializer.Serialize(AwkwardText);

        await release.Apply(
            $$$"""
            replicas: 1
            trustedNetwork: true
            serviceMonitor: {enabled: true, labels: {release: "true"}}
            extraArgs: [{{{JsonSerializer.Serialize($"--audit-log=/data/{AwkwardText}")}}}]
            extraEnv: [{name: TEXT, value: {{{text}}}}]
            podAnnotations: {text: {{{text}}}}
            podLabels: {version: "1.10"}
            imagePullSecrets: ["123"]
            nodeSelector: {storage: "yes"}
            tolerations: [{key: storage, operator: Exists}]
            topologySpreadConstraints: [{maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: ScheduleAnyway}]
            podAntiAffinity: required
            networkPolicy: {clientsFrom: [{podSelector: {}}], metricsFrom: [{namespaceSelector: {}}]}
            """);

        await release.Etcdctl("--endpoints=localhost:2379", "put", "color", "blue");
        Assert.True(File.Exists(Path.Combine(release.Node.Volume("data-granary-0"), AwkwardText)));
        var pod = release.Kubelet.Pods.Single();
        Assert.Equal(
            AwkwardText,
            (await Container.Resolve(pod.Manifest, pod.Address, store.Kubernetes, release.Node, Cancellation)).Variables["TEXT"]);
        Assert.Equal($"{AwkwardText} 1.10", await release.Kubectl("get", "pod/granary-0", "--output=jsonpath={.metadata.annotations.text} {.metadata.labels.version}"));

        var monitor = (await store.Kubernetes.Get(
            "/apis/monitoring.coreos.com/v1/namespaces/single/servicemonitors/granary", Cancellation))["spec"]!;
        var selector = string.Join(',', monitor["selector"]!["matchLabels"]!.AsObject().Select(static label => $"{label.Key}={label.Value}"));
        var endpoint = monitor["endpoints"]![0]!;
        var port = await release.Kubectl("get", "services", $"--selector={selector}", $$"""--output=jsonpath={.items[*].spec.ports[?(@.name=="{{endpoint["port"]}}")].port}""");
        Assert.Contains(
            "etcd_server_has_leader 1",
            (await release.Node.Run(["curl", $"http://{pod.Address}:{port}{endpoint["path"]}"], Cancellation)).Output,
            StringComparison.Ordinal);
        await release.Kubectl("wait", "poddisruptionbudget/granary", "--for=jsonpath={.status.currentHealthy}=1", "--timeout=120s");
    }

    [Fact]
    public async Task A_new_release_authenticates_peers_and_refuses_a_rollout_that_would_cost_the_quorum()
    {
        const string Values = Open;
        await using var release = await Release.Prepare(store.Kubernetes, "degraded");
        await release.Apply(Values);
        Assert.All(release.Kubelet.Pods, static pod => Assert.Contains("--peer-client-cert-auth", Arguments(pod)));

        var lowest = release.Kubelet.Pods.Single(static pod => pod.Name == "granary-0");
        await lowest.Daemon.Kill(Cancellation);
        await release.Kubelet.RunUntil("the pod is not ready", () => Task.FromResult(!lowest.Status.IsReady), Cancellation);
        Assert.Contains("not ready: granary-0.", (await release.TryApply(Values, "logFormat=text")).Error, StringComparison.Ordinal);

        // Upgrades that replace no pod are still possible.
        Assert.Equal("", (await release.TryApply(Values, "service.annotations.team=a")).Error);
        await SetStrategy("""{"type":"OnDelete","rollingUpdate":null}""");
        Assert.Equal("", (await release.TryApply(Values, "logFormat=text")).Error);
        await release.Kubectl("wait", "statefulset/granary", "--for=jsonpath={.status.observedGeneration}=3", "--timeout=120s");
        Assert.Equal(3, release.Kubelet.Pods.Count);

        await release.Kubectl("delete", "pod", lowest.Name, "--wait=false");
        await release.Kubelet.RunUntil(
            "its new pod is ready", () => Task.FromResult(release.Kubelet.Pods is [_, _, _, { Status.IsReady: true }]), Cancellation);
        await SetStrategy("null");
        await release.Apply(Values, "logFormat=text");
        Assert.Equal(["granary-0", "granary-2", "granary-1"], release.Kubelet.Pods.Skip(3).Select(static pod => pod.Name));

        await release.Kubectl("delete", "secret", "granary-generated-peer-tls");
        Assert.Contains("granary-generated-peer-tls is missing", (await release.TryApply(Values)).Error, StringComparison.Ordinal);

        Task SetStrategy(string json) =>
            release.Kubectl("patch", "statefulset", "granary", "--patch", $$$"""{"spec":{"updateStrategy":{{{json}}} }}""");
    }

    [Fact]
    public async Task A_release_that_was_never_upgraded_founds_no_second_cluster_after_its_volumes_are_lost()
    {
        const string Values = Open + "\nreplicas: 2";
        await using var release = await Release.Prepare(store.Kubernetes, "lost");
        var kubelet = release.Kubelet;
        await release.Apply(Values);
        await kubelet.RunUntil(
            "the Jobs have finished", () => Task.FromResult(kubelet.Jobs.All(static job => job.ExitCode == 0)), Cancellation);

        await LoseVolumes();
        await kubelet.RunUntil(
            "the new pods wait for their cluster, or found one",
            () => Task.FromResult(kubelet.Pods.Skip(2).Count(static pod => pod.Status.IsReady || IsWaiting(pod)) == 2),
            Cancellation);
        Assert.DoesNotContain(kubelet.Pods.Skip(2), static pod => pod.Status.IsReady);

        // An upgrade that finds no ready member keeps the record.
        Assert.Equal("", (await release.TryApply(Values)).Error);
        Assert.Equal("existing", await release.Kubectl("get", "configmap/granary-founded", "--output=jsonpath={.data.*}"));

        // The manual's steps to start from scratch.
        Assert.Equal("", (await release.TryApply(Values, "raft.initialClusterState=new")).Error);
        await LoseVolumes();
        await kubelet.RunUntil(
            "a cluster forms", () => Task.FromResult(kubelet.Pods.Skip(4).Any(static pod => pod.Status.IsReady)), Cancellation);

        static bool IsWaiting(Kubelet.Pod pod) => pod.Log.Contains("the members in --initial-cluster", StringComparison.Ordinal);

        async Task LoseVolumes()
        {
            foreach (var pod in kubelet.Pods.TakeLast(2))
            {
                await pod.Daemon.Kill(Cancellation);
                Directory.Delete(release.Node.Volume($"data-{pod.Name}"), recursive: true);
            }

            await release.Kubectl("delete", "pod", "granary-0", "granary-1", "--wait=false");
        }
    }

    [Fact]
    [Needs(Need.Etcd)]
    public async Task A_release_of_the_first_chart_upgrades_with_its_values_and_authenticates_peers_after_a_reinstall()
    {
        const string Values = "listenOnPodIP: true";
        const string Endpoint = "--endpoints=granary.released.svc:2379";
        await using var release = await Release.Prepare(store.Kubernetes, "released");
        release.ChartDirectory = release.Node.Volume("chart");
        await Chart.Export("f94ac1f", release.ChartDirectory, Cancellation);
        await release.Apply(Values);
        await release.Etcdctl(Endpoint, "put", "color", "blue");

        release.ChartDirectory = null;
        Assert.Contains("set trustedNetwork=true", (await release.TryApply("", "--reuse-values")).Error, StringComparison.Ordinal);
        await release.Apply("", "--reuse-values", "trustedNetwork=true");

        Assert.Equal(["granary-2", "granary-1", "granary-0"], release.Kubelet.Pods.Skip(3).Select(static pod => pod.Name));
        Assert.All(release.Kubelet.Pods, static pod => Assert.Contains("--peer-auto-tls", Arguments(pod)));
        Assert.Empty(release.Kubelet.Jobs);

        const string Closed = "clusterSecret.existingSecret=shared";
        var files = await release.CreateClusterSecret("shared", "secret");
        Assert.Contains("run `helm uninstall`", (await release.TryApply("", "--reuse-values", Closed)).Error, StringComparison.Ordinal);

        await release.Uninstall();
        await release.Apply(Open);

        Assert.Contains("--peer-client-cert-auth", Arguments(release.Kubelet.Pods[^1]));
        Assert.Equal("blue", await release.Etcdctl(Endpoint, "get", "color", "--print-value-only"));

        await release.Uninstall();
        await release.Apply(Values, Closed);

        Assert.Equal("blue", await release.Etcdctl([.. files, Endpoint, "get", "color", "--print-value-only"]));
    }

    private static IEnumerable<string> Arguments(Kubelet.Pod pod) =>
        pod.Manifest["spec"]!["containers"]![0]!["args"]!.AsArray().GetValues<string>();

    /// <summary>Returns the ID of each started member, by name.</summary>
    private static async Task<SortedDictionary<string, string>> StartedMembers(Release release, params string[] connection) => new(
        (await release.Etcdctl([.. connection, "member", "list"])).Split('\n').Select(static line => line.Split(", "))
            .Where(static fields => fields[1] == "started").ToDictionary(static fields => fields[2], static fields => fields[0]),
        StringComparer.Ordinal);
}
