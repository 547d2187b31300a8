using System.Diagnostics;

namespace Granary.TestSupport;

/// <summary>The result of a completed run of a command-line program.</summary>
/// <param name="ExitCode">The exit code.</param>
/// <param name="Output">The standard output.</param>
/// <param name="Error">The standard error.</param>
public sealed record Tool(int ExitCode, string Output, string Error)
{
    private const string DialTimeout = "--dial-timeout=20s";

    // By default etcdctl allows two seconds to connect and log in, and five for a response, which a busy machine can exceed. A snapshot has no
    // command timeout unless one is given.
    private static string[] Timeouts(string[] arguments) => arguments.Contains("snapshot") ? [DialTimeout] : [DialTimeout, "--command-timeout=60s"];

    public string All => Output + Error;

    /// <summary>Runs a command, in the shared host if possible. A command line that could start a server always gets a process.</summary>
    public static Task<Tool> Granary(CancellationToken cancellationToken, params string[] arguments)
    {
        var isHosted = SharedHost.IsUsed && HostedProgram.SuitsTest && arguments is [not ("serve" or ['-', ..]), ..];
        return isHosted ? HostedProgram.RunCommand(arguments, cancellationToken) : End(StartGranary(arguments), cancellationToken);
    }

    public static Task<Tool> Etcdctl(Server server, CancellationToken cancellationToken, params string[] arguments) =>
        End(StartEtcdctl(server, arguments), cancellationToken);

    /// <summary>Runs etcdctl with a client certificate.</summary>
    public static Task<Tool> Etcdctl(
        string address, Authority authority, (string CertificateFile, string KeyFile) client, CancellationToken cancellationToken, params string[] arguments) => End(
        Start(
            EtcdBinaries.Etcdctl,
            ["--endpoints", address, "--cacert", authority.CertificateFile, "--cert", client.CertificateFile, "--key", client.KeyFile, .. Timeouts(arguments), .. arguments]),
        cancellationToken);

    public static Task<Tool> Etcdutl(CancellationToken cancellationToken, params string[] arguments) =>
        End(Start(EtcdBinaries.Etcdutl, arguments), cancellationToken);

    /// <summary>Runs a script in <c>tests</c> that builds a program, and returns the program's path.</summary>
    public static async Task<string> Build(string script, CancellationToken cancellationToken, params string[] arguments)
    {
        var build = await End(Start(Path.Combine(Repository.Root, "tests", script), arguments), cancellationToken);
        return build.ExitCode == 0 ? build.Output.Trim() : throw new InvalidOperationException($"{script}: {build.Error}");
    }

    /// <summary>Starts the granary command. The caller must read its output streams.</summary>
    public static Process StartGranary(params string[] arguments) => StartGranary([], arguments);

    /// <inheritdoc cref="StartGranary(string[])"/>
    public static Process StartGranary((string Name, string Value)[] environment, string[] arguments) => Start(GranaryProgram.UnderTest, arguments, environment);

    /// <summary>Starts etcdctl. The caller must read its output streams.</summary>
    public static Process StartEtcdctl(Server server, params string[] arguments) =>
        Start(EtcdBinaries.Etcdctl, [$"--endpoints={server.Endpoint}", .. Timeouts(arguments), .. arguments]);

    /// <summary>Starts any program, without this process's etcd environment variables. The caller must read its output streams.</summary>
    public static Process Start(string program, string[] arguments, params (string Name, string Value)[] environment)
    {
        var start = new ProcessStartInfo(program, arguments)
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        foreach (var name in start.Environment.Keys.Where(name => name.StartsWith("ETCD", StringComparison.Ordinal)).ToList())
        {
            start.Environment.Remove(name);
        }

        foreach (var (name, value) in environment)
        {
            start.Environment[name] = value;
        }

        if (GranaryProgram.IsIn([program, .. arguments]))
        {
            RunJournal.AddStart("process");
        }

        return Process.Start(start)!;
    }

    /// <summary>Writes a started program's input, and waits for it to exit. Kills it on cancellation.</summary>
    public static async Task<Tool> End(Process process, CancellationToken cancellationToken, string input = "")
    {
        using (process)
        {
            try
            {
                await process.StandardInput.WriteAsync(input.AsMemory(), cancellationToken);
                process.StandardInput.Close();
            }
            catch (IOException)
            {
                // The program exited without reading its input.
            }

            var output = process.StandardOutput.ReadToEndAsync(cancellationToken);
            var error = process.StandardError.ReadToEndAsync(cancellationToken);
            try
            {
                await process.WaitForExitAsync(cancellationToken);
            }
            catch (OperationCanceledException)
            {
                process.Kill();
                throw;
            }

            return new Tool(process.ExitCode, await output, await error);
        }
    }
}
