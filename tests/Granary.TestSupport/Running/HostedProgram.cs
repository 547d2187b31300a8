using System.Globalization;
using System.Net.Sockets;
using System.Text;
using Xunit;

namespace Granary.TestSupport;

/// <summary>A server or a command in the <see cref="SharedHost"/>.</summary>
internal sealed class HostedProgram : IRunningServer
{
    private readonly Socket _connection = new(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
    private readonly Task<int> _exited;

    private HostedProgram(IEnumerable<string> arguments, Action<string> onOutput, Action<string> onError)
    {
        RunJournal.AddStart("hosted");
        _connection.Connect(new UnixDomainSocketEndPoint(SharedHost.Socket));
        _connection.Send(Encoding.ASCII.GetBytes(string.Join(' ', arguments.Select(Uri.EscapeDataString)) + "\n"));
        var responses = new NetworkStream(_connection);
        _exited = Task.Run(() => Receive(responses, onOutput, onError));
    }

    /// <summary>Whether the current test or fixture is in the quick tier, and asks for no process.</summary>
    public static bool SuitsTest
    {
        get
        {
            var traits = (TestContext.Current.TestCase?.Traits ?? TestContext.Current.TestClass?.Traits)?.Keys ?? [];
            return NeedsExecutor.IsRunning && !traits.Any(static name => name is Tier.Name or OwnProcessesAttribute.Trait);
        }
    }

    public bool HasExited => _exited.IsCompleted;

    public static HostedProgram StartServer(IEnumerable<string> arguments, Action<string> onLine)
    {
        var incomplete = "";
        return new HostedProgram(arguments, SplitLines, SplitLines);

        void SplitLines(string text)
        {
            var lines = (incomplete + text).Split('\n');
            incomplete = lines[^1];
            Array.ForEach(lines[..^1], onLine);
        }
    }

    public static async Task<Tool> RunCommand(string[] arguments, CancellationToken cancellationToken)
    {
        var (output, error) = (new StringBuilder(), new StringBuilder());
        using var command = new HostedProgram(arguments, text => output.Append(text), text => error.Append(text));
        var exitCode = await command.WaitForExit(cancellationToken);
        return new Tool(exitCode, output.ToString(), error.ToString());
    }

    public string Describe() => "in the shared host";

    public void Stop()
    {
        if (!HasExited)
        {
            _connection.Shutdown(SocketShutdown.Send);
        }
    }

    public void Discard() => Stop();

    public Task<int> WaitForExit(CancellationToken cancellationToken) => _exited.WaitAsync(cancellationToken);

    public void Dispose() => _connection.Dispose();

    private static async Task<int> Receive(Stream responses, Action<string> onOutput, Action<string> onError)
    {
        using var reader = new StreamReader(responses);
        while (await reader.ReadLineAsync() is [var kind, .. var encoded])
        {
            var text = Uri.UnescapeDataString(encoded);
            if (kind == 'x')
            {
                return int.Parse(text, CultureInfo.InvariantCulture);
            }

            (kind == '1' ? onOutput : onError)(text);
        }

        throw new InvalidOperationException("The shared host has exited. Its log is in the output of the run.");
    }
}
