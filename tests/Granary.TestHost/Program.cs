// Runs the servers and commands of all suites in one process, so that the runtime compiles their code only once. tests/run starts it.
using System.Net.Sockets;
using System.Runtime.InteropServices;
using Granary.Platform;
using Granary.TestHost;

if (args is not [var path])
{
    await Console.Error.WriteLineAsync("usage: Granary.TestHost SOCKET");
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

Console.SetOut(new InvocationWriter('1', Console.Out));
Console.SetError(new InvocationWriter('2', Console.Error));

// A running server or command would intercept the signal.
using var termination = PosixSignalRegistration.Create(PosixSignal.SIGTERM, static _ => Environment.Exit(0));
using var listener = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
listener.Bind(new UnixDomainSocketEndPoint(path));
listener.Listen();
while (true)
{
    var connection = await listener.AcceptAsync();
    _ = Task.Run(() => Invocation.Serve(connection));
}
