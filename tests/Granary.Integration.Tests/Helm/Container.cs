using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Granary.Integration.Tests.Kubernetes;

namespace Granary.Integration.Tests.Helm;

/// <summary>The process that a pod specifies, after its references to fields, Secrets, ConfigMaps and volumes have been resolved.</summary>
/// <param name="User">The user ID.</param>
/// <param name="Group">The group ID.</param>
/// <param name="Command">The program and its arguments.</param>
/// <param name="Variables">The environment variables.</param>
/// <param name="Mounts">The node's directory for each mount path.</param>
internal sealed partial record Container(string User, string Group, string[] Command, Dictionary<string, string> Variables, Dictionary<string, string> Mounts)
{
    private const string ImageEntrypoint = "/granary/granary";
    private const string ApiHost = "KUBERNETES_SERVICE_HOST";

    /// <summary>Whether the container has a token for the Kubernetes API.</summary>
    public bool CallsApi => Variables.ContainsKey(ApiHost);

    /// <summary>Resolves a pod's only container by the kubelet's rules, and creates its volumes on the node.</summary>
    public static Task<Container> Resolve(
        JsonNode pod, string address, ControlPlane kubernetes, Node node, CancellationToken cancellationToken) =>
        Resolve(pod, Items(pod["spec"]!["containers"]).Single(), address, kubernetes, node, cancellationToken);

    /// <summary>The same for a given container of the pod, such as an init container.</summary>
    public static async Task<Container> Resolve(
        JsonNode pod, JsonNode container, string address, ControlPlane kubernetes, Node node, CancellationToken cancellationToken)
    {
        var (metadata, spec) = (pod["metadata"]!, pod["spec"]!);

        var variables = new Dictionary<string, string>();
        foreach (var source in Items(container["envFrom"]))
        {
            foreach (var (name, value) in await Data("configmaps", source["configMapRef"]!["name"]))
            {
                variables[name] = $"{value}";
            }
        }

        foreach (var variable in Items(container["env"]))
        {
            if ((variable["valueFrom"] is { } source ? await ValueFrom(source) : Expand($"{variable["value"]}")) is { } value)
            {
                variables[$"{variable["name"]}"] = value;
            }
        }

        var mounts = new Dictionary<string, string>();
        foreach (var mount in Items(container["volumeMounts"]))
        {
            mounts[$"{mount["mountPath"]}"] = await CreateVolume(Items(spec["volumes"]).Single(volume => $"{volume["name"]}" == $"{mount["name"]}"));
        }

        var command = Items(container["command"] ?? new JsonArray(ImageEntrypoint)).Concat(Items(container["args"])).Select(word => Expand($"{word}"));
        return new Container($"{spec["securityContext"]!["runAsUser"]}", $"{spec["securityContext"]!["runAsGroup"]}", [.. command], variables, mounts);

        string Expand(string text) =>
            Reference().Replace(text, match => match.Value == "$$" ? "$" : variables.GetValueOrDefault(match.Groups[1].Value, match.Value));

        async Task<string?> ValueFrom(JsonNode source) => source.AsObject().Single() switch
        {
            ("fieldRef", { } field) when $"{field["fieldPath"]}" == "metadata.name" => $"{metadata["name"]}",
            ("fieldRef", { } field) when $"{field["fieldPath"]}" == "status.podIP" => address,
            ("fieldRef", { } field) when $"{field["fieldPath"]}".Split('\'') is ["metadata.labels[", var label, "]"] =>
                $"{metadata["labels"]?[label]}",
            ("configMapKeyRef", { } key) => (string?)(await Data("configmaps", key["name"]))[$"{key["key"]}"]
                ?? ((bool?)key["optional"] is true ? null : throw new InvalidOperationException($"{key.ToJsonString()} is missing.")),
            ("secretKeyRef", { } key) => Decode((await Data("secrets", key["name"]))[$"{key["key"]}"]),
            _ => throw new NotSupportedException($"Cannot resolve {source.ToJsonString()}."),
        };

        async Task<string> CreateVolume(JsonNode volume)
        {
            var directory = node.Volume($"{volume["persistentVolumeClaim"]?["claimName"] ?? $"{metadata["uid"]}-{volume["name"]}"}");
            if (volume["secret"] is { } secret)
            {
                var data = await Data("secrets", secret["secretName"]);
                var files = secret["items"] is { } items
                    ? Items(items).Select(static item => (Key: $"{item["key"]}", Path: $"{item["path"]}"))
                    : data.Select(static entry => (entry.Key, Path: entry.Key));
                foreach (var (key, path) in files)
                {
                    await File.WriteAllTextAsync(Path.Combine(directory, path), Decode(data[key]), cancellationToken);
                }
            }

            foreach (var source in Items(volume["projected"]?["sources"]))
            {
                await Project(source, directory);
            }

            return directory;
        }

        async Task Project(JsonNode source, string directory)
        {
            if (source["serviceAccountToken"] is { } file)
            {
                string[] create = ["create", "token", $"{spec["serviceAccountName"]}", $"--namespace={metadata["namespace"]}"];
                var token = await kubernetes.Kubectl(cancellationToken, create);
                await File.WriteAllTextAsync(Path.Combine(directory, $"{file["path"]}"), token, cancellationToken);
                variables[ApiHost] = kubernetes.Http.BaseAddress!.Host;
                variables["KUBERNETES_SERVICE_PORT"] = $"{kubernetes.Http.BaseAddress.Port}";
                return;
            }

            foreach (var (name, content) in await Data("configmaps", source["configMap"]!["name"]))
            {
                await File.WriteAllTextAsync(Path.Combine(directory, name), $"{content}", cancellationToken);
            }
        }

        async Task<JsonObject> Data(string kind, JsonNode? name) =>
            (await kubernetes.Get($"/api/v1/namespaces/{metadata["namespace"]}/{kind}/{name}", cancellationToken))["data"]?.AsObject()
            ?? [];
    }

    private static IEnumerable<JsonNode> Items(JsonNode? array) => array?.AsArray().OfType<JsonNode>() ?? [];

    private static string Decode(JsonNode? base64) => System.Text.Encoding.UTF8.GetString(Convert.FromBase64String((string)base64!));

    [GeneratedRegex(@"\$\$|\$\(([^)]*)\)")]
    private static partial Regex Reference();
}
