using System.Security.Cryptography;
using System.Text.Json;
using Granary.Integration.Tests.Kubernetes;

namespace Granary.Integration.Tests.Helm;

/// <summary>A release of the chart, named <c>granary</c>, in a namespace of its own that enforces the Pod Security level <c>restricted</c>.</summary>
internal sealed class Release : IAsyncDisposable
{
    private readonly ControlPlane _kubernetes;
    private readonly string _namespace;

    private Release(ControlPlane kubernetes, string @namespace, Node node)
    {
        _kubernetes = kubernetes;
        _namespace = @namespace;
        Node = node;
        Kubelet = new Kubelet(kubernetes, node, @namespace);
    }

    public Node Node { get; }

    public Kubelet Kubelet { get; }

    /// <summary>The chart to apply; null for the current one.</summary>
    public string? ChartDirectory { get; set; }

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    /// <summary>Creates the namespace and its node. Nothing is installed yet.</summary>
    public static async Task<Release> Prepare(ControlPlane kubernetes, string @namespace)
    {
        await kubernetes.Create(
            $$$$"""{"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "{{{{@namespace}}}}", "labels": {"pod-security.kubernetes.io/enforce": "restricted"}}}""",
            Cancellation);
        return new Release(kubernetes, @namespace, await Node.Start(Cancellation));
    }

    public Task CreateSecret(string name, params (string Key, string Value)[] data) => _kubernetes.Create(
        JsonSerializer.Serialize(new
        {
            apiVersion = "v1",
            kind = "Secret",
            metadata = new { name, @namespace = _namespace },
            stringData = data.ToDictionary(),
        }),
        Cancellation);

    /// <summary>Creates a Secret with the keys that cert-manager writes.</summary>
    public Task CreateTlsSecret(string name, Authority authority, (string CertificateFile, string KeyFile) issued) => CreateSecret(
        name, ("tls.crt", File.ReadAllText(issued.CertificateFile)), ("tls.key", File.ReadAllText(issued.KeyFile)), ("ca.crt", File.ReadAllText(authority.CertificateFile)));

    /// <summary>Creates a Secret with a new cluster secret. Returns etcdctl's flags for the files of <c>granary certificate</c>.</summary>
    public async Task<string[]> CreateClusterSecret(string name, string key)
    {
        var (secret, files) = (RandomNumberGenerator.GetHexString(64), Node.Volume($"{name}-files"));
        await CreateSecret(name, (key, secret + "\n"));
        var run = await Tool.End(Tool.StartGranary([("GRANARY_SECRET", secret)], ["certificate", files]), Cancellation);
        Assert.True(run.ExitCode == 0, run.All);
        return [$"--cacert={files}/ca.pem", $"--cert={files}/cert.pem", $"--key={files}/key.pem"];
    }

    /// <summary>Installs or upgrades the release, and runs its pods until Helm exits.</summary>
    /// <param name="values">The content of a values file.</param>
    /// <param name="overrides">Values in the syntax of <c>--set</c>, or flags of Helm.</param>
    public async Task<Tool> TryApply(string values, params string[] overrides)
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(Cancellation);
        var helm = Chart.Run(
            [
                "upgrade", "--install", "granary", $"--kubeconfig={_kubernetes.ConfigurationFile}", $"--namespace={_namespace}",
                "--set=image.repository=granary", .. overrides.Select(static value => value[0] == '-' ? value : $"--set={value}"),
            ],
            values,
            stop.Token,
            ChartDirectory);
        try
        {
            await Kubelet.RunUntil("Helm exits", () => Task.FromResult(helm.IsCompleted), Cancellation);
            return await helm;
        }
        finally
        {
            await stop.CancelAsync();
        }
    }

    /// <summary>Like <see cref="TryApply"/>, but requires success and waits until all pods are updated and ready. Returns Helm's output.</summary>
    public async Task<string> Apply(string values, params string[] overrides)
    {
        var helm = await TryApply(values, overrides);
        Assert.True(helm.ExitCode == 0, helm.All);
        await Kubelet.RunUntil(
            "all pods are updated and ready",
            async () =>
            {
                var set = await _kubernetes.Get($"/apis/apps/v1/namespaces/{_namespace}/statefulsets/granary", Cancellation);
                var (status, replicas) = (set["status"]!, (int?)set["spec"]!["replicas"]);
                return (int?)status["observedGeneration"] == (int?)set["metadata"]!["generation"]
                    && ((string[])["replicas", "updatedReplicas", "readyReplicas"]).All(count => (int?)status[count] == replicas);
            },
            Cancellation);
        return helm.Output;
    }

    /// <summary>Uninstalls the release, and waits until its members have stopped.</summary>
    public async Task Uninstall()
    {
        string[] command = ["uninstall", "granary", $"--kubeconfig={_kubernetes.ConfigurationFile}", $"--namespace={_namespace}"];
        var helm = await Tool.End(Tool.Start(Needs.Use(Need.Helm), command), Cancellation);
        Assert.True(helm.ExitCode == 0, helm.All);
        await Kubelet.RunUntil(
            "the members exit", () => Task.FromResult(Kubelet.Pods.All(static pod => pod.ExitCode is not null)), Cancellation);
    }

    /// <summary>Runs etcdctl on the node.</summary>
    public Task<Tool> TryEtcdctl(params string[] arguments) =>
        Node.Run([EtcdBinaries.Etcdctl, "--dial-timeout=20s", "--command-timeout=60s", .. arguments], Cancellation);

    /// <summary>Like <see cref="TryEtcdctl"/>, but requires success and returns the output.</summary>
    public async Task<string> Etcdctl(params string[] arguments)
    {
        var run = await TryEtcdctl(arguments);
        Assert.True(run.ExitCode == 0, run.All);
        return run.Output.Trim();
    }

    public Task<string> Kubectl(params string[] arguments) =>
        _kubernetes.Kubectl(Cancellation, [$"--namespace={_namespace}", .. arguments]);

    public async ValueTask DisposeAsync()
    {
        await Kubelet.DisposeAsync();
        await Node.DisposeAsync();
    }
}
