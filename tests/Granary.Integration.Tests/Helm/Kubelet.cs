using System.Diagnostics;
using System.Net;
using System.Text;
using System.Text.Json.Nodes;
using Granary.Integration.Tests.Kubernetes;

namespace Granary.Integration.Tests.Helm;

/// <summary>
/// Stands in for the kubelet and the cluster's DNS in one namespace. It runs each pod as a process with exactly the pod's arguments, probes it,
/// and reports its status, so that the real controllers and Helm make progress. Each new pod gets a new loopback address.
/// </summary>
/// <remarks>It does not restart containers, and stops probing a pod once all its probes have succeeded.</remarks>
internal sealed class Kubelet(ControlPlane kubernetes, Node node, string @namespace) : IAsyncDisposable
{
    private const int RemovedFromCluster = 74;
    private const int Killed = 137;

    // Every pod that was started, including the deleted ones, whose logs explain a failure.
    private readonly List<Pod> _pods = [];

    /// <summary>The members' pods in the order of their start, including the deleted ones.</summary>
    public IReadOnlyList<Pod> Pods => _pods.FindAll(static pod => !pod.IsJob);

    /// <summary>The pods of Jobs, in the same order.</summary>
    public IReadOnlyList<Pod> Jobs => _pods.FindAll(static pod => pod.IsJob);

    private string PodsPath => $"/api/v1/namespaces/{@namespace}/pods";

    /// <summary>Runs the namespace's pods until a condition holds.</summary>
    public Task RunUntil(string what, Func<Task<bool>> condition, CancellationToken cancellationToken) => Eventually.Holds(
        what,
        async () =>
        {
            await Synchronize(cancellationToken);
            return await condition();
        },
        IntegrationTest.Generous,
        cancellationToken);

    public async ValueTask DisposeAsync()
    {
        foreach (var pod in _pods)
        {
            await pod.Daemon.DisposeAsync();
            TestContext.Current.TestOutputHelper?.WriteLine($"{pod.Name} at {pod.Address}:\n{pod.Log}\n");
        }
    }

    private async Task Synchronize(CancellationToken cancellationToken)
    {
        var wanted = (await kubernetes.Get(PodsPath, cancellationToken))["items"]!.AsArray().ToDictionary(static pod => $"{pod!["metadata"]!["uid"]}");
        foreach (var pod in _pods.Where(pod => !wanted.ContainsKey(pod.Uid) && !pod.Daemon.HasExited))
        {
            Assert.True(await pod.Daemon.Stop(cancellationToken) == 0 || pod.IsJob, pod.Log);
        }

        foreach (var (uid, manifest) in wanted.Where(entry => _pods.All(pod => pod.Uid != entry.Key)))
        {
            var address = $"127.0.1.{_pods.Count + 1}";
            foreach (var init in manifest!["spec"]!["initContainers"]?.AsArray() ?? [])
            {
                var container = await Container.Resolve(manifest, init!, address, kubernetes, node, cancellationToken);
                var run = await Tool.End(node.StartContainer(container), cancellationToken);
                Assert.True(run.ExitCode == 0, run.All);
            }

            var process = node.StartContainer(await Container.Resolve(manifest, address, kubernetes, node, cancellationToken));
            _pods.Add(new Pod(uid, manifest, address, process));
        }

        var current = _pods.Where(pod => wanted.ContainsKey(pod.Uid)).ToList();
        foreach (var pod in current)
        {
            await UpdateStatus(pod, cancellationToken);
        }

        await PublishNames(current, cancellationToken);
    }

    private async Task UpdateStatus(Pod pod, CancellationToken cancellationToken)
    {
        var status = (pod.IsJob, pod.ExitCode) switch
        {
            (true, { } code) => (code == 0 ? "Succeeded" : "Failed", false),
            (true, null) or (false, RemovedFromCluster or Killed) => ("Running", false),
            (false, null) => ("Running", pod.Status.IsReady || await PassesProbes(pod, cancellationToken)),
            (false, { } code) => throw new InvalidOperationException($"{pod.Name} exited with code {code}:\n{pod.Log}"),
        };
        if (status == pod.Status)
        {
            return;
        }

        pod.Status = status;
        using var patch = new StringContent(
            $$$"""{"status": {"phase": "{{{pod.Status.Phase}}}", "conditions": [{"type": "Ready", "status": "{{{pod.Status.IsReady}}}", "lastTransitionTime": "{{{DateTime.UtcNow:s}}}Z"}]}}""",
            Encoding.UTF8,
            "application/merge-patch+json");
        using var response = await kubernetes.Http.PatchAsync(new Uri($"{PodsPath}/{pod.Name}/status", UriKind.Relative), patch, cancellationToken);
        Assert.True(response.IsSuccessStatusCode || response.StatusCode == HttpStatusCode.NotFound, await response.Content.ReadAsStringAsync(cancellationToken));
    }

    private async Task<bool> PassesProbes(Pod pod, CancellationToken cancellationToken)
    {
        var container = pod.Manifest["spec"]!["containers"]![0]!;
        foreach (var kind in (string[])["startupProbe", "livenessProbe", "readinessProbe"])
        {
            var action = container[kind]!["httpGet"] ?? container[kind]!["tcpSocket"]!;
            var port = container["ports"]!.AsArray().Single(port => $"{port!["name"]}" == $"{action["port"]}")!["containerPort"];
            string[] probe = action["path"] is { } path
                ? ["curl", "--fail", "--max-time", $"{container[kind]!["timeoutSeconds"]}", $"http://{pod.Address}:{port}{path}"]
                : ["bash", "-c", $": </dev/tcp/{pod.Address}/{port}"];
            if ((await node.Run(probe, cancellationToken)).ExitCode != 0)
            {
                return false;
            }
        }

        return true;
    }

    // A headless Service names each pod that it selects. The name of any other Service stands for one of its ready pods.
    private async Task PublishNames(List<Pod> pods, CancellationToken cancellationToken)
    {
        var hosts = new List<(string, string)>();
        foreach (var service in (await kubernetes.Get($"/api/v1/namespaces/{@namespace}/services", cancellationToken))["items"]!.AsArray())
        {
            var (name, spec) = ($"{service!["metadata"]!["name"]}.{@namespace}.svc", service["spec"]!);
            var selected = pods.Where(pod => (pod.Status.IsReady || (bool?)spec["publishNotReadyAddresses"] is true)
                && spec["selector"]!.AsObject().All(label => JsonNode.DeepEquals(label.Value, pod.Manifest["metadata"]!["labels"]![label.Key])));
            hosts.AddRange($"{spec["clusterIP"]}" == "None"
                ? selected.Select(pod => ($"{pod.Manifest["spec"]!["hostname"]}.{name}", pod.Address))
                : selected.Take(1).Select(pod => (name, pod.Address)));
        }

        node.SetHosts(hosts);
    }

    /// <summary>A pod and its process.</summary>
    internal sealed class Pod(string uid, JsonNode manifest, string address, Process process)
    {
        public string Uid => uid;

        public JsonNode Manifest => manifest;

        public string Name => $"{manifest["metadata"]!["name"]}";

        public bool IsJob => $"{manifest["spec"]!["restartPolicy"]}" == "Never";

        public string Address => address;

        public Daemon Daemon { get; } = new(process);

        public (string Phase, bool IsReady) Status { get; set; } = ("Pending", false);

        public int? ExitCode => process.HasExited ? process.ExitCode : null;

        public string Log => string.Join('\n', Daemon.Lines);
    }
}
