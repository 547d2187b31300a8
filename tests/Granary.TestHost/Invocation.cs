using System.Net.Sockets;
using System.Threading.Channels;
using Granary.Hosting;
using Granary.Hosting.Lifetime;
using Granary.Server;
using Granary.Server.Commands;

namespace Granary.TestHost;

/// <summary>Runs one command line of <c>granary</c> for the test at the other end of a connection.</summary>
/// <remarks>
/// The test sends one line with the arguments, and closes its sending side in place of SIGTERM. Each line of the response starts with
/// <c>1</c> or <c>2</c> for text on that stream, or with <c>x</c> for the exit code. Arguments and text are percent-encoded.
/// </remarks>
internal sealed class Invocation
{
    // The exit code of a process with an unhandled exception.
    private const int Aborted = 134;

    private static readonly AsyncLocal<Invocation> Ambient = new();

    // Unbounded, because all invocations write under the console's lock. The test reads continuously.
    private readonly Channel<string> _lines = Channel.CreateUnbounded<string>();

    public static Invocation? Current => Ambient.Value;

    public static async Task Serve(Socket connection)
    {
        await using var stream = new NetworkStream(connection, ownsSocket: true);
        using var reader = new StreamReader(stream);
        using var stop = new CancellationTokenSource();
        if (await reader.ReadLineAsync() is not { } request)
        {
            return;
        }

        var invocation = new Invocation();
        var arguments = Array.ConvertAll(request.Split(' '), Uri.UnescapeDataString);
        var running = Task.WhenAll(invocation.SendTo(stream), Task.Run(() => invocation.Run(arguments, stop.Token)));
        await Task.WhenAny(running, reader.ReadLineAsync());
        await stop.CancelAsync();
        await running;
    }

    public bool TrySend(char kind, string text) => _lines.Writer.TryWrite(kind + Uri.EscapeDataString(text));

    private async Task Run(string[] arguments, CancellationToken stop)
    {
        Ambient.Value = this;
        var exitCode = Aborted;
        try
        {
            var isServer = arguments[0] == ServeCommand.Name;
            exitCode = await (isServer ? RunServer(arguments, stop) : CommandLine.Run(arguments, cancellationToken: stop));
        }
        catch (Exception exception)
        {
            Console.Error.WriteLine($"Unhandled exception. {exception}");
        }

        TrySend('x', $"{exitCode}");
        _lines.Writer.Complete();
    }

    // As an embedded server, because the command's server forces garbage collections, and may end the process.
    private static async Task<int> RunServer(string[] arguments, CancellationToken stop)
    {
        var parsed = CommandLine.Parse(arguments);
        if (UsageErrors.Of(parsed, arguments) is { } error)
        {
            throw new ArgumentException(error);
        }

        var (flags, file) = ServeCommand.FlagsOf(parsed);
        var standardError = ServeCommand.StandardErrorOf(parsed);
        var options = ServerSettings.Read(flags, file, Environment.GetEnvironmentVariables(), standardError.Warn);
        await using var server = await GranaryServer.Start(options, stop);
        await ((Task)server.Failed).WaitAsync(stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!server.Failed.IsCompleted)
        {
            return 0;
        }

        standardError.Fail(await server.Failed);
        return ServerFailedException.ExitCode;
    }

    private async Task SendTo(Stream stream)
    {
        await using var writer = new StreamWriter(stream, leaveOpen: true) { AutoFlush = true };
        await foreach (var line in _lines.Reader.ReadAllAsync())
        {
            await writer.WriteLineAsync(line);
        }
    }
}
