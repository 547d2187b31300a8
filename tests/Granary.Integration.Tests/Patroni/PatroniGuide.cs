using System.Text;

namespace Granary.Integration.Tests.Patroni;

/// <summary>Runs the steps of the Patroni guide, with loopback addresses and a temporary directory.</summary>
internal sealed class PatroniGuide : IDisposable
{
    private readonly ManualPage _page = new("guides/patroni.md");
    private readonly string _tls = Directory.CreateTempSubdirectory("granary-patroni-tls-").FullName;
    private readonly string[] _endpoints = [.. Enumerable.Range(0, 3).Select(static _ => $"127.0.0.1:{LoopbackPorts.Take()}")];

    /// <summary>The guide's part of Patroni's configuration.</summary>
    public string Settings => Step("Configure Patroni");

    /// <summary>Restarts three members with TLS, and adds Patroni's user.</summary>
    public async Task SetUp(MemberGroup members, CancellationToken cancellationToken)
    {
        await Run(Step("Create the certificates"), cancellationToken);
        await Unprivileged.Own(_tls, cancellationToken);
        await Unprivileged.Own(Path.Combine(_tls, "client.key"), cancellationToken);
        foreach (var (server, endpoint) in members.Servers.Zip(_endpoints))
        {
            // The plain URL is for the test's own calls.
            var flags = Step("Serve TLS").Replace(_endpoints[0], endpoint, StringComparison.Ordinal)
                .Replace("0.0.0.0:2379", $"{endpoint},{server.Address}", StringComparison.Ordinal);
            Array.ForEach(flags.Trim().Split(' ', '\n'), server.Flags.Add);
            await server.Stop(cancellationToken);
            await server.StartAgain(cancellationToken);
        }

        await Run(Step("Add Patroni's user"), cancellationToken);
    }

    /// <summary>Runs the guide's check on a node, and returns its output.</summary>
    public async Task<string> Check(PatroniNode node, CancellationToken cancellationToken)
    {
        Needs.Use(Need.Curl);
        var script = Step("Check that it works").Replace("/etc/patroni/config.yml", node.ConfigurationFile, StringComparison.Ordinal);
        return await Run(script, cancellationToken);
    }

    public void Dispose() => Directory.Delete(_tls, recursive: true);

    private static async Task<string> Run(string script, CancellationToken cancellationToken)
    {
        var etcdctl = $"etcdctl() {{ '{EtcdBinaries.Etcdctl}' --dial-timeout=20s --command-timeout=60s \"$@\"; }}\n";
        var run = await Tool.End(Tool.Start("sh", ["-ec", etcdctl + script]), cancellationToken);
        Assert.True(run.ExitCode == 0, script + run.All);
        return run.Output;
    }

    private string Step(string heading)
    {
        var code = new StringBuilder(_page.CodeUnder(heading)).Replace("/etc/granary/tls", _tls);
        foreach (var (index, endpoint) in _endpoints.Index())
        {
            code.Replace($"granary-{index + 1}.example:2379", endpoint);
        }

        return code.ToString();
    }
}
