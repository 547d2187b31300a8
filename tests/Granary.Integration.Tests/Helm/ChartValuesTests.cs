namespace Granary.Integration.Tests.Helm;

/// <summary>What the chart accepts and refuses without a Kubernetes cluster.</summary>
[Needs(Need.Helm)]
public sealed class ChartValuesTests : IntegrationTest
{
    private const string Image = "image: {repository: granary}\ntrustedNetwork: true\n";
    private const string ByName = "storeRouting: {domain: stores.test, port: 443}\ntls: {client: {existingSecret: tls}}\n";

    [Theory]
    [InlineData("")]
    [InlineData("replicas: 1")]
    [InlineData("readReplicas: {count: 16, resources: {requests: {cpu: 2}}}")]
    [InlineData("readReplicas: null")]
    [InlineData("engine: postgres\npostgres: {existingSecret: db}\npersistence: {enabled: false}")]
    [InlineData("tls: {client: {existingSecret: a, clientCertAuth: true}, peer: {existingSecret: b}}\nauth: {enabled: true, existingSecret: c, clientCertSecret: d}")]
    [InlineData("backup: {url: 's3://bucket/prefix', s3: {region: eu-west-1, existingSecret: s3}}\nserviceMonitor: {enabled: true}")]
    [InlineData("oidc: null")]
    [InlineData("stores: null")]
    [InlineData("storeRouting: null")]
    [InlineData(ByName + "stores: {a: {maxRate: 0, maxByteRate: 0, advertiseClientUrls: []}, b: {}}")]
    [InlineData("zoneFrom: null")]
    [InlineData("stores: {a: {port: 12379, replicas: 5}, '1': {port: 12380}}\nreadReplicas: {count: 2, hostStores: true}")]
    [InlineData("tls: {client: {existingSecret: a}}\nauth: {enabled: true, existingSecret: b}\n"
        + "oidc: {kubernetes: {enabled: true, url: rke}}")]
    public async Task Valid_values_pass_the_strict_lint_and_render(string values)
    {
        // The lint only logs a refusal by the chart's templates, so rendering must succeed too.
        foreach (var command in (string[][])[["lint", "--strict"], ["template", "store"]])
        {
            var run = await Chart.Run(command, Image + values, Cancellation);
            Assert.True(run.ExitCode == 0, run.All);
        }
    }

    [Fact]
    public async Task Stores_that_are_routed_by_name_need_no_port_and_their_Jobs_get_their_settings()
    {
        const string Values = """
            stores:
              a: { maxRate: 2000000, maxByteRate: 5M, advertiseClientUrls: ["https://a.test:443"], trustedCa: { existingSecret: a-ca } }
              b: {}
            """;
        var run = await Chart.Run(["template", "store"], Image + ByName + Values, Cancellation);
        string[] expected =
        [
            "--advertise-store-urls=https://{store}.stores.test:443", "--port=0", "--max-rate=2000000", "--max-byte-rate=5M",
            "- \"https://a.test:443\"", "--trusted-ca-file=/etc/granary/store-ca/ca.crt", "\"secretName\":\"a-ca\"",
            "name: store-granary-sca978112", "name: store-granary-s3e23e816",
        ];
        Assert.All(expected, text => Assert.Contains(text, run.All, StringComparison.Ordinal));
        Assert.DoesNotContain("port: 0", run.Output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("replica: 5", "replica")]
    [InlineData("tls: {client: {existingSecrets: a}}", "existingSecrets")]
    [InlineData("replicas: 0", "replicas")]
    [InlineData("readReplicas: {count: 17}", "count")]
    [InlineData("stores: {Team_A: {port: 12379}}", "Team_A")]
    [InlineData("storeRouting: {domain: '*.example'}", "domain")]
    [InlineData("service: {extraHostNames: ['store.test:2379']}", "extraHostNames")]
    [InlineData("engine: embedded", "engine")]
    [InlineData("backup: {url: 's3://key:secret@bucket'}", "url")]
    [InlineData("backup: {interval: 10}", "interval")]
    [InlineData("extraArgs: [metrics=extensive]", "extraArgs")]
    [InlineData("podLabels: {version: 1.10}", "podLabels")]
    [InlineData("oidc: {issuers: [{name: a, url: rke, audience: x}]}", "jwksUrl")]
    [InlineData("oidc: {issuers: [{name: a, url: 'https://a.example', audience: 'x,jwks-file=y'}]}", "audience")]
    public async Task The_schema_refuses_an_invalid_value_and_names_it(string values, string name)
    {
        var error = await Refusal("store", Image + values);
        Assert.Contains("values don't meet the specifications of the schema", error, StringComparison.Ordinal);
        Assert.Contains(name, error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("engine: postgres", "engine=postgres needs postgres.existingSecret")]
    [InlineData("postgres: {existingSecret: db}", "postgres.existingSecret needs engine=postgres")]
    [InlineData("engine: postgres\npostgres: {existingSecret: db}\nreadReplicas: {count: 1}", "raise replicas instead")]
    [InlineData("engine: postgres\npostgres: {existingSecret: db}\nstores: {a: {port: 12379}}", "stores needs engine=raft")]
    [InlineData("stores: {a: {port: 12379, clientsFrom: [{podSelector: {}}]}}\nextraArgs: ['--advertise-store-urls=https://{store}.test']",
        "clientsFrom covers only its port")]
    [InlineData("stores: {a: {replicas: 3}}", "needs a port, or storeRouting.domain")]
    [InlineData("storeRouting: {domain: stores.test}", "valid for *.stores.test")]
    [InlineData("stores: {a: {port: 12379, trustedCa: {existingSecret: a}}}", "trustedCa needs tls.client.existingSecret")]
    [InlineData(ByName + "stores: {a: {clientsFrom: [{podSelector: {}}]}}", "clientsFrom needs a port")]
    [InlineData("stores: {a: {port: 12379}, b: {port: 12379}}", "12379 is the port of a")]
    [InlineData("stores: {a: {port: 12379, replicas: 5}}\nreadReplicas: {count: 2}", "exceeds the number of members")]
    [InlineData("stores: {a: {port: 12379}}\nauth: {enabled: true, existingSecret: root}", "would be open to all clients")]
    [InlineData("stores: {a: {port: 12379, allowClients: [a]}}", "allowClients needs tls.client.clientCertAuth")]
    [InlineData("readReplicas: {count: 2, hostStores: true, confirmStoreHosts: 1}", "set it to -1")]
    [InlineData("persistence: {enabled: false}", "the Raft engine needs persistence.enabled")]
    [InlineData("networkPolicy: {enabled: false}", "tls.peer.existingSecret or networkPolicy.enabled")]
    [InlineData("replicas: 4\npodDisruptionBudget: {maxUnavailable: 2}", "would let evictions take the Raft majority")]
    [InlineData("tls: {client: {clientCertAuth: true}}", "clientCertAuth needs tls.client.existingSecret")]
    [InlineData("auth: {enabled: true}", "auth.enabled needs auth.existingSecret")]
    [InlineData("auth: {existingSecret: root}", "auth.existingSecret needs auth.enabled")]
    [InlineData("auth: {enabled: true, existingSecret: root}\ntls: {client: {existingSecret: a, clientCertAuth: true}}", "needs auth.clientCertSecret")]
    [InlineData("backup: {encryption: {existingSecret: key}}", "nothing would be backed up")]
    [InlineData("backup: {url: 'file:///backup'}", "backup.existingClaim need each other")]
    [InlineData("extraArgs: [--data-dir=/tmp]", "cannot set --data-dir")]
    [InlineData("extraEnv: [{name: ETCD_CONFIG_FILE, value: /etc/granary.yml}]", "cannot set --config-file")]
    [InlineData("extraArgs: [--force-new-cluster]", "--force-new-cluster needs replicas=1")]
    [InlineData("oidc: {kubernetes: {enabled: true}}", "oidc needs auth.enabled")]
    [InlineData("oidc: {rules: [{issuer: k8s, group: a, roles: [b]}]}", "oidc.rules names the issuer k8s")]
    public async Task Conflicting_values_are_refused_with_the_reason(string values, string reason) =>
        Assert.Contains(reason, await Refusal("store", Image + values), StringComparison.Ordinal);

    [Theory]
    [InlineData("v1.26.15", 0, true)]
    [InlineData("v1.26.15", 1, false)]
    [InlineData("v1.27.0-eks-1", 1, true)]
    public async Task Read_replicas_need_Kubernetes_1_27(string version, int count, bool isAccepted)
    {
        var run = await Chart.Run(
            ["template", "store", $"--kube-version={version}", $"--set=readReplicas.count={count}"], Image, Cancellation);
        Assert.Equal((isAccepted, !isAccepted), (run.ExitCode == 0, run.Error.Contains("needs Kubernetes 1.27", StringComparison.Ordinal)));
    }

    [Fact]
    public async Task Every_released_value_is_accepted()
    {
        var released = Path.Combine(Repository.Root, "tests", "Granary.Server.Tests", "Releases", "chart-values.yaml");

        // The example store's trustedCa needs TLS, which is off by default.
        var run = await Chart.Run(["template", "store", $"--values={released}", "--set=tls.client.existingSecret=a"], Image, Cancellation);
        Assert.True(run.ExitCode == 0, run.All);
    }

    // Argo CD applies each rendering, so a generated certificate would separate the members at every sync.
    [Fact]
    public async Task Rendering_without_a_cluster_is_repeatable_and_keeps_the_peer_settings()
    {
        var run = await Chart.Run(["template", "store"], Image, Cancellation);
        Assert.Contains("--peer-auto-tls", run.Output, StringComparison.Ordinal);
        Assert.Equal(run, await Chart.Run(["template", "store"], Image, Cancellation));
    }

    [Fact]
    public async Task The_image_repository_is_required() =>
        Assert.Contains("image.repository is required", await Refusal("store", ""), StringComparison.Ordinal);

    [Theory]
    [InlineData("1st")]
    [InlineData("my.store")]
    [InlineData("a-release-name-that-leaves-no-space-for-a-suffix")]
    public async Task A_release_name_that_Kubernetes_would_reject_later_is_refused(string release) =>
        Assert.Contains("a name must start with a letter", await Refusal(release, Image), StringComparison.Ordinal);

    [Theory]
    [InlineData("false", "whenScaled: Delete", "GRANARY_MAX_STORES, value: \"0\"", "--max-stores")]
    [InlineData("true", "whenScaled: Retain", "--max-stores=9", "GRANARY_MAX_STORES")]
    public async Task Read_replicas_host_stores_only_on_volumes_that_are_kept(string hosts, string policy, string limit, string absent)
    {
        var values = $"{Image}extraArgs: [--max-stores=9]\nreadReplicas: {{count: 1, hostStores: {hosts}}}";
        var run = await Chart.Run(["template", "store", "--show-only=templates/read-replicas.yaml"], values, Cancellation);
        Assert.Contains(policy, run.All, StringComparison.Ordinal);
        Assert.Contains(limit, run.All, StringComparison.Ordinal);
        Assert.DoesNotContain(absent, run.All, StringComparison.Ordinal);
    }

    private static async Task<string> Refusal(string release, string values)
    {
        var run = await Chart.Run(["template", release], values, Cancellation);
        Assert.NotEqual(0, run.ExitCode);
        return run.Error;
    }
}
