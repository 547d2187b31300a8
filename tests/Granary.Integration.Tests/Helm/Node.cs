using System.Diagnostics;
using System.Runtime.InteropServices;

namespace Granary.Integration.Tests.Helm;

/// <summary>
/// A machine for containers: a network namespace that has only a loopback interface, and a hosts file in place of DNS. Containers can
/// therefore use the chart's fixed ports, host names and paths without affecting the real machine. Requires root.
/// </summary>
internal sealed class Node : IAsyncDisposable
{
    private const string ProgramPath = "PATH=/usr/bin:/bin";

    // The namespace exists until this process exits, which it does when its input is closed.
    private readonly Process _namespace = Tool.Start("unshare", ["--net", "sh", "-c", "ip link set lo up && echo up && exec cat"]);
    private readonly string _home = Directory.CreateTempSubdirectory("granary-node-").FullName;
    private string _hosts = "";

    private string HostsFile => Path.Combine(_home, "hosts");

    /// <exception cref="InvalidOperationException">The namespace could not be created.</exception>
    public static async Task<Node> Start(CancellationToken cancellationToken)
    {
        var node = new Node();
        if (await node._namespace.StandardOutput.ReadLineAsync(cancellationToken) is null)
        {
            var error = await node._namespace.StandardError.ReadToEndAsync(cancellationToken);
            await node.DisposeAsync();
            throw new InvalidOperationException($"Cannot create a network namespace, which requires root and iproute2: {error}");
        }

        node.SetHosts([]);
        return node;
    }

    /// <summary>Returns the directory of a volume, which every user may write to. It is created on first use.</summary>
    public string Volume(string name)
    {
        var directory = Directory.CreateDirectory(Path.Combine(_home, "volumes", name)).FullName;
        if (!OperatingSystem.IsWindows())
        {
            File.SetUnixFileMode(directory, (UnixFileMode)0b111_111_111);
            File.SetUnixFileMode(_home, (UnixFileMode)0b111_001_001);
        }

        return directory;
    }

    /// <summary>Replaces the names that resolve on this node.</summary>
    public void SetHosts(IEnumerable<(string Name, string Address)> hosts)
    {
        // Containers read the file concurrently, so it is overwritten with padding instead of being truncated.
        var text = string.Concat(hosts.Prepend(("localhost", "127.0.0.1")).Select(static ((string Name, string Address) host) => $"{host.Address} {host.Name}\n"));
        _hosts = text.PadRight(_hosts.Length, '\n');
        using var writer = new StreamWriter(File.OpenWrite(HostsFile));
        writer.Write(_hosts);
    }

    /// <summary>Starts a container, in which Granary is where its image has it. The caller must read its output streams.</summary>
    public Process StartContainer(Container container)
    {
        var runtime = Path.GetFullPath("../../..", RuntimeEnvironment.GetRuntimeDirectory());

        // The test's API server listens on the real machine's loopback interface.
        Func<string[], Process> start = container.CallsApi ? static command => Tool.Start("unshare", ["--mount", .. command]) : Enter;
        return LastingThread.Run(() => start(
        [
            Path.Combine(Repository.Root, "tests", "Granary.Integration.Tests", "Helm", "run-container"),
            Path.Combine(_home, Path.GetRandomFileName()), container.User, container.Group,
            HostsFile, "/etc/hosts", Path.GetDirectoryName(GranaryProgram.UnderTest)!, "/granary", runtime, "/dotnet",
            .. container.Mounts.SelectMany(static mount => (string[])[mount.Value, mount.Key]),

            // A container runtime always sets HOME.
            "--", "env", "-i", ProgramPath, "HOME=/", "DOTNET_ROOT=/dotnet",
            .. container.Variables.Select(static variable => $"{variable.Key}={variable.Value}"),
            .. container.Command,
        ]));
    }

    /// <summary>Runs a program of the real machine with the node's network and host names.</summary>
    public Task<Tool> Run(string[] command, CancellationToken cancellationToken) => Tool.End(
        Enter(["sh", "-c", "mount --bind \"$0\" /etc/hosts && exec \"$@\"", HostsFile, "env", "-i", ProgramPath, .. command]), cancellationToken);

    public async ValueTask DisposeAsync()
    {
        _namespace.Kill();
        await _namespace.WaitForExitAsync();
        _namespace.Dispose();
        Directory.Delete(_home, recursive: true);
    }

    private Process Enter(string[] command) => Tool.Start("nsenter", [$"--target={_namespace.Id}", "--net", "unshare", "--mount", .. command]);
}
