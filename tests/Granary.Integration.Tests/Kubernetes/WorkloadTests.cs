namespace Granary.Integration.Tests.Kubernetes;

/// <summary>Common Kubernetes operations, with Granary as the store.</summary>
[Needs(Need.Kubernetes)]
public sealed class WorkloadTests(SecuredStore store) : IntegrationTest, IClassFixture<SecuredStore>
{
    private const int Jobs = 40;
    private const string JobsPath = "/apis/granary.example/v1/namespaces/default/jobs";

    private ControlPlane Kubernetes => store.Kubernetes;

    [Fact]
    [Needs(Need.Etcd)]
    public async Task Pods_are_made_and_scheduled_and_all_of_a_namespace_goes_with_it()
    {
        await Create("""{"apiVersion": "v1", "kind": "Node", "metadata": {"name": "node"}}""");
        await Kubectl(
            "patch", "node", "node", "--subresource=status", "--type=merge", "--patch",
            """
            {"status": {
              "allocatable": {"cpu": "64", "memory": "64Gi", "pods": "100"}, "capacity": {"cpu": "64", "memory": "64Gi", "pods": "100"},
              "conditions": [{"type": "Ready", "status": "True", "reason": "Test", "message": "it is only written down"}]}}
            """);
        await Kubectl("create", "namespace", "shop");
        await Kubectl("create", "deployment", "web", "--namespace=shop", "--image=web", "--replicas=30");
        await Eventually.Holds(
            "all pods have a node", async () => await Count("pods", "--field-selector=spec.nodeName=node") == 30, Generous, Cancellation);

        await Kubectl("delete", "deployment", "web", "--namespace=shop");
        await Eventually.Holds("what the deployment made is gone", async () => await Count("replicasets") == 0, Generous, Cancellation);

        // On a real node, a kubelet would report that the pods have terminated.
        await Kubectl("delete", "pods", "--namespace=shop", "--all", "--force", "--grace-period=0");
        await Kubectl("delete", "namespace", "shop");
        var left = await store.Etcdctl(Cancellation, "get", "/registry/", "--prefix", "--keys-only");
        Assert.Equal((0, "", false), (left.ExitCode, left.Error, left.Output.Contains("/shop", StringComparison.Ordinal)));
    }

    [Fact]
    [Needs(Need.Etcd)]
    public async Task Objects_of_ones_own_kind_are_watched_and_read_in_pages_while_the_store_is_compacted()
    {
        await Create(
            """
            {"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": {"name": "jobs.granary.example"},
             "spec": {"group": "granary.example", "scope": "Namespaced", "names": {"plural": "jobs", "singular": "job", "kind": "Job"},
              "versions": [{"name": "v1", "served": true, "storage": true,
               "schema": {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}}}]}}
            """);
        await Kubectl("wait", "--for=condition=Established", "crd/jobs.granary.example", "--timeout=120s");
        await using var watch = await ObjectWatch.Start(Kubernetes, JobsPath, Cancellation);

        var names = Enumerable.Range(0, Jobs).Select(static job => $"job-{job:D3}").ToList();
        await Create(string.Join('\n', names.Select(name => $$$"""{"apiVersion": "granary.example/v1", "kind": "Job", "metadata": {"name": "{{{name}}}"}}""")));
        await Eventually.Holds("the watch has told of all", () => Task.FromResult(watch.Events.Count >= Jobs), Generous, Cancellation);
        Assert.Equal(names.Select(static name => ("ADDED", name)), watch.Events);

        Assert.Equal(names, await Kubernetes.Names(JobsPath, pageSize: 15, Cancellation));
        await Eventually.Holds(
            "Kubernetes has had the store compacted",
            async () =>
                (await store.Etcdctl(
                    Cancellation, "get", "/registry/",
                    "--rev=1")).Error.Contains("required revision has been compacted", StringComparison.Ordinal),
            Generous,
            Cancellation);
    }

    [Fact]
    public async Task Granarys_own_manifests_meet_the_restricted_pod_security_level()
    {
        foreach (var name in (string[])["granary", "raft"])
        {
            await Create($$$$"""{"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "{{{{name}}}}", "labels": {"pod-security.kubernetes.io/enforce": "restricted"}}}""");
            await Kubectl("apply", $"--namespace={name}", "--warnings-as-errors", "--filename", Path.Combine(Repository.Root, "silo-config", "kubernetes", $"{name}.yaml"));
            await Eventually.Holds(
                "its pods are admitted",
                async () => await Kubernetes.Count(Cancellation, "pods", $"--namespace={name}") == 3,
                Generous,
                Cancellation);
        }
    }

    private Task<int> Count(string kind, params string[] arguments) =>
        Kubernetes.Count(Cancellation, [kind, "--namespace=shop", .. arguments]);

    private Task Create(string objects) => Kubernetes.Create(objects, Cancellation);

    private Task<string> Kubectl(params string[] arguments) => Kubernetes.Kubectl(Cancellation, arguments);
}
