using System.CommandLine;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using Granary.Client;
using Granary.Client.Connections;
using Granary.Settings;

namespace Granary.Server.Commands;

/// <summary><c>granary proxy</c>: lets a browser and other programs of this machine use a member whose port needs the secret.</summary>
internal static class ProxyCommand
{
    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(10);

    public static Command Create()
    {
        var secret = new SecretArgument("the member");
        var endpoint = new Argument<string>("endpoint") { Description = "The member's client URL, or HOST:PORT." };
        var port = new Option<ushort>("--port") { Description = "The port on loopback. [default: a free one]", HelpName = "PORT" };
        var command = new Command("proxy", "Open a member that needs the cluster's secret to this machine, for the console and etcdctl.")
        {
            endpoint,
            secret.Option,
            port,
        };
        command.SetAction((parsed, cancellationToken) => CommandErrors.Run(
            () => Run(parsed.GetRequiredValue(endpoint), secret.Require(parsed).Text, parsed.GetValue(port), cancellationToken),
            cancellationToken,
            afterInterrupt: "the proxy is closed"));
        return command;
    }

    private static async Task<int> Run(string endpoint, string secret, int port, CancellationToken cancellationToken)
    {
        var member = RemoteServer.UrlOf(endpoint);
        var tls = ClientTls.OptionsOf(ClientSettings.SecretOf(secret, file: null, prefix: "")!);
        tls.TargetHost = member.IdnHost;

        // A wrong address or secret is reported now, and not as a broken page.
        await (await Connect(member, tls, cancellationToken)).DisposeAsync();
        using var listener = Listen(port);
        var url = $"http://localhost:{((IPEndPoint)listener.LocalEndpoint).Port}";
        Console.WriteLine($"The console is at {url}/console/, and etcdctl takes --endpoints {url}");
        Console.WriteLine("Every program on this machine can use that port, until you press Ctrl+C.");
        List<Task> connections = [];
        try
        {
            while (true)
            {
                connections.Add(Forward(await listener.AcceptSocketAsync(cancellationToken), member, tls, cancellationToken));
                connections.RemoveAll(static connection => connection.IsCompleted);
            }
        }
        finally
        {
            await Task.WhenAll(connections);
        }
    }

    private static TcpListener Listen(int port)
    {
        var listener = new TcpListener(IPAddress.Loopback, port);
        try
        {
            listener.Start();
            return listener;
        }
        catch (SocketException exception)
        {
            listener.Dispose();
            throw new SettingsException($"--port: cannot listen on {port}: {exception.Message}. Choose another, or leave it out");
        }
    }

    private static async Task<SslStream> Connect(Uri member, SslClientAuthenticationOptions tls, CancellationToken cancellationToken)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        timeout.CancelAfter(ConnectTimeout);
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        try
        {
            await socket.ConnectAsync(member.IdnHost, member.Port, timeout.Token);
            var stream = new SslStream(new NetworkStream(socket, ownsSocket: true));
            await stream.AuthenticateAsClientAsync(tls, timeout.Token);
            return stream;
        }
        catch (Exception exception)
            when (exception is SocketException or IOException or AuthenticationException or OperationCanceledException)
        {
            var hint = socket.Connected ? " It must be the client port of a member with this secret" : "";
            socket.Dispose();
            cancellationToken.ThrowIfCancellationRequested();
            var reason = exception is OperationCanceledException
                ? "It does not respond"
                : exception.GetBaseException().Message.TrimEnd('.');
            throw new SettingsException($"cannot connect to {member.Authority}: {reason}.{hint}");
        }
    }

    // The server tells HTTP/2 from HTTP/1.1 by the first bytes, so they pass unchanged.
    private static async Task Forward(Socket accepted, Uri member, SslClientAuthenticationOptions tls, CancellationToken cancellationToken)
    {
        await using var local = new NetworkStream(accepted, ownsSocket: true);
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        try
        {
            accepted.NoDelay = true;
            await using var remote = await Connect(member, tls, cancellationToken);
            Task[] copies = [local.CopyToAsync(remote, ended.Token), remote.CopyToAsync(local, ended.Token)];
            await Task.WhenAny(copies);
            await ended.CancelAsync();
            await Task.WhenAll(copies).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
        catch (Exception exception) when (exception is SettingsException or SocketException)
        {
            Console.Error.WriteLine($"granary: {exception.Message}");
        }
        catch (OperationCanceledException)
        {
            // The proxy is closing.
        }
    }
}
