// Runs the servers and commands of all suites in one process, so that the runtime compiles their code only once.
// Without an argument it serves only its parent: it prints the path of a new socket, and exits when its input closes.
using System.Net.Sockets;
using System.Runtime.InteropServices;
using Granary.Platform;
using Granary.TestHost;

if (args.Length > 1)
{
    await Console.Error.WriteLineAsync("usage: Granary.TestHost [SOCKET]");
    return 2;
}

NativeHeap.Share();
PrivateFiles.MakeDefault();
foreach (string name in Environment.GetEnvironmentVariables().Keys)
{
    if (name.StartsWith("ETCD", StringComparison.Ordinal))
    {
        Environment.SetEnvironmentVariable(name, null);
    }
}

var output = Console.Out;
Console.SetOut(new InvocationWriter('1', Console.Error));
Console.SetError(new InvocationWriter('2', Console.Error));

// A running server or command would intercept the signal.
using var termination = PosixSignalRegistration.Create(PosixSignal.SIGTERM, static _ => Environment.Exit(0));
using var listener = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
var path = args is [var given] ? given : Path.Combine(Path.GetTempPath(), $"granary-{Path.GetRandomFileName()}");
listener.Bind(new UnixDomainSocketEndPoint(path));
listener.Listen();
if (args is [])
{
    await output.WriteLineAsync(path);
    new Thread(ExitWithParent).Start();
}

while (true)
{
    var connection = await listener.AcceptAsync();
    _ = Task.Run(() => Invocation.Serve(connection));
}

void ExitWithParent()
{
    // A command that reads its input must find it empty.
    Console.SetIn(TextReader.Null);
    Console.OpenStandardInput().CopyTo(Stream.Null);
    File.Delete(path);
    Environment.Exit(0);
}
