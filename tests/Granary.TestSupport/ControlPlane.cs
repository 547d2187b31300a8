using System.Net.Http.Headers;
using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace Granary.TestSupport;

/// <summary>
/// The released Kubernetes control plane (API server, controller manager and scheduler), with Granary in place of etcd. There are no
/// machines: a node is only an API object, and nothing runs the pods scheduled to it.
/// </summary>
public sealed class ControlPlane : IAsyncDisposable
{
    private const string Token = "secret";

    private readonly string _folder;
    private readonly string _home;
    private readonly string _address = $"https://127.0.0.1:{LoopbackPorts.Take()}";
    private readonly Authority _authority;
    private readonly List<Daemon> _programs = [];

    // The key files of service account tokens. The last one signs.
    private readonly List<(string CertificateFile, string KeyFile)> _accountKeys = [];
    private string[] _store = [];
    private Daemon? _api;

    private ControlPlane(string folder, string home)
    {
        _folder = folder;
        _home = home;
        _authority = new Authority(home, "kubernetes");
        var certificate = X509CertificateLoader.LoadCertificateFromFile(_authority.CertificateFile);
        Http = new HttpClient(new SocketsHttpHandler
        {
            UseProxy = false,
            SslOptions = new SslClientAuthenticationOptions
            {
                CertificateChainPolicy = new X509ChainPolicy
                {
                    TrustMode = X509ChainTrustMode.CustomRootTrust,
                    CustomTrustStore = { certificate },
                    RevocationMode = X509RevocationMode.NoCheck,
                },
            },
        })
        {
            BaseAddress = new Uri(_address),
            DefaultRequestHeaders = { Authorization = new AuthenticationHeaderValue("Bearer", Token) },
        };
    }

    /// <summary>Calls the API server as an administrator.</summary>
    public HttpClient Http { get; }

    /// <summary>The API server's URL, which is also the issuer of service account tokens.</summary>
    public string Address => _address;

    public string CaFile => _authority.CertificateFile;

    /// <summary>The administrator's kubeconfig file.</summary>
    public string ConfigurationFile => Path.Combine(_home, "kubeconfig");

    /// <summary>Starts all three, and returns when the API server is ready.</summary>
    /// <param name="store">The API server's flags that locate its store.</param>
    /// <param name="cancellationToken">A token that cancels the operation.</param>
    /// <param name="isApiOnly">Whether to start only the API server, which kubectl cannot reach then.</param>
    public static async Task<ControlPlane> Start(string[] store, CancellationToken cancellationToken, bool isApiOnly = false)
    {
        var plane = new ControlPlane(Needs.Use(Need.Kubernetes), Directory.CreateTempSubdirectory("granary-kubernetes-").FullName);
        try
        {
            plane._store = store;
            await plane.StartApi(cancellationToken);
            await (isApiOnly ? Task.CompletedTask : plane.StartRest(cancellationToken));
            return plane;
        }
        catch
        {
            await plane.DisposeAsync();
            throw;
        }
    }

    public static string NameOf(JsonElement item) => item.GetProperty("metadata").GetProperty("name").GetString()!;

    /// <summary>Restarts the API server with a new key for service account tokens. Of the earlier keys it keeps only the last.</summary>
    public async Task RotateServiceAccountKey(CancellationToken cancellationToken)
    {
        await _api!.Kill(cancellationToken);
        _accountKeys.RemoveRange(0, _accountKeys.Count - 1);
        await StartApi(cancellationToken);
    }

    public Task StopApi(CancellationToken cancellationToken) => _api!.Kill(cancellationToken);

    /// <summary>Restarts the API server with a further flag, which overrides an earlier one.</summary>
    public async Task RestartApi(string flag, CancellationToken cancellationToken)
    {
        await StopApi(cancellationToken);

        // A repeated --etcd-servers would add to the list.
        var name = flag[..(flag.IndexOf('=', StringComparison.Ordinal) + 1)];
        _store = [.. _store.Where(earlier => !earlier.StartsWith(name, StringComparison.Ordinal)), flag];
        await StartApi(cancellationToken);
    }

    /// <summary>Runs kubectl to completion, and returns its output.</summary>
    /// <exception cref="InvalidOperationException">kubectl failed. The message includes its output.</exception>
    public Task<string> Kubectl(CancellationToken cancellationToken, params string[] arguments) => Kubectl("", arguments, cancellationToken);

    /// <summary>Creates objects from JSON documents.</summary>
    public Task Create(string objects, CancellationToken cancellationToken) => Kubectl(objects, ["create", "-f", "-"], cancellationToken);

    /// <summary>Reads the object or the list at a path of the API.</summary>
    public async Task<JsonNode> Get(string path, CancellationToken cancellationToken) =>
        JsonNode.Parse(await Http.GetStringAsync(new Uri(path, UriKind.Relative), cancellationToken))!;

    /// <summary>The number of objects that <c>kubectl get</c> returns for the arguments.</summary>
    public async Task<int> Count(CancellationToken cancellationToken, params string[] arguments) =>
        (await Kubectl(cancellationToken, ["get", "--output=name", .. arguments])).Split('\n', StringSplitOptions.RemoveEmptyEntries).Length;

    /// <summary>The names of all objects at a path, read page by page.</summary>
    public async Task<List<string>> Names(string path, int pageSize, CancellationToken cancellationToken)
    {
        var names = new List<string>();
        string? next = null;
        do
        {
            var query = $"{path}?limit={pageSize}" + (next is null ? "" : $"&continue={Uri.EscapeDataString(next)}");
            using var page = JsonDocument.Parse(await Http.GetStringAsync(new Uri(query, UriKind.Relative), cancellationToken));
            names.AddRange(page.RootElement.GetProperty("items").EnumerateArray().Select(NameOf));
            next = page.RootElement.GetProperty("metadata").TryGetProperty("continue", out var more) ? more.GetString() : null;
        }
        while (!string.IsNullOrEmpty(next));
        return names;
    }

    public async ValueTask DisposeAsync()
    {
        Http.Dispose();
        foreach (var program in _programs)
        {
            await program.DisposeAsync();
        }

        Directory.Delete(_home, recursive: true);
    }

    private async Task<string> Kubectl(string input, string[] arguments, CancellationToken cancellationToken)
    {
        var run = await Tool.End(
            Tool.Start(Path.Combine(_folder, "kubectl"), ["--kubeconfig", ConfigurationFile, .. arguments], ("HOME", _home)), cancellationToken, input);
        return run.ExitCode == 0 ? run.Output.Trim() : throw new InvalidOperationException($"kubectl {string.Join(' ', arguments)}: {run.All}");
    }

    private async Task StartApi(CancellationToken cancellationToken)
    {
        var server = _authority.Issue("api-server");
        var tokens = Path.Combine(_home, "tokens.csv");
        await File.WriteAllTextAsync(tokens, $"{Token},admin,1,system:masters\n", cancellationToken);
        _accountKeys.Add(_authority.Issue($"service-accounts-{_programs.Count}"));
        var api = _api = Run(
            "kube-apiserver",
            [
                .. _store,
                "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1", $"--secure-port={new Uri(_address).Port}", "--endpoint-reconciler-type=none",
                $"--tls-cert-file={server.CertificateFile}", $"--tls-private-key-file={server.KeyFile}", $"--token-auth-file={tokens}",
                "--authorization-mode=RBAC", "--service-cluster-ip-range=10.0.0.0/24", $"--service-account-issuer={_address}",
                .. _accountKeys.Select(static key => $"--service-account-key-file={key.CertificateFile}"),
                $"--service-account-signing-key-file={_accountKeys[^1].KeyFile}",
            ]);
        await Eventually.Holds(
            "the API server is ready",
            async () =>
            {
                if (api.HasExited)
                {
                    throw new InvalidOperationException($"The API server has ended. Its log:\n{string.Join('\n', api.Lines)}");
                }

                try
                {
                    using var answer = await Http.GetAsync(new Uri("/readyz", UriKind.Relative), cancellationToken);
                    return answer.IsSuccessStatusCode;
                }
                catch (HttpRequestException)
                {
                    return false;
                }
            },
            Timeouts.Extended,
            cancellationToken);
    }

    private async Task StartRest(CancellationToken cancellationToken)
    {
        await File.WriteAllTextAsync(
            ConfigurationFile,
            $$$"""
            apiVersion: v1
            kind: Config
            current-context: here
            contexts: [{name: here, context: {cluster: here, user: admin}}]
            clusters: [{name: here, cluster: {server: "{{{_address}}}", certificate-authority: "{{{_authority.CertificateFile}}}"}}]
            users: [{name: admin, user: {token: "{{{Token}}}"}}]
            """,
            cancellationToken);

        // Each component has a single instance, and no kubelet sends node heartbeats.
        string[] common = [$"--kubeconfig={ConfigurationFile}", "--secure-port=0", "--leader-elect=false"];
        Run("kube-controller-manager", [.. common, "--node-monitor-grace-period=24h", $"--root-ca-file={_authority.CertificateFile}"]);
        Run("kube-scheduler", common);
    }

    private Daemon Run(string program, string[] arguments)
    {
        var daemon = new Daemon(Tool.Start(Path.Combine(_folder, program), arguments));
        _programs.Add(daemon);
        return daemon;
    }
}
