using Granary.Protos;
using Grpc.Core;

namespace Granary.Server.Import;

/// <summary>Keeps a user logged in. Tokens expire after minutes, and a copy may run or wait for changes for hours.</summary>
internal sealed class Login : IDisposable
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(30);

    private readonly PeriodicTimer _timer = new(Interval);

    private readonly Auth.AuthClient _server;
    private readonly AuthenticateRequest _request;

    private Login(Auth.AuthClient server, AuthenticateRequest request, string token) => (_server, _request, Token) = (server, request, token);

    /// <summary>The newest token.</summary>
    public string Token { get; private set; }

    /// <exception cref="RpcException">The server cannot be reached, or does not know the user.</exception>
    public static async Task<Login> With(Auth.AuthClient server, string name, string password, CancellationToken cancellationToken)
    {
        var request = new AuthenticateRequest { Name = name, Password = password };
        var login = new Login(server, request, (await server.AuthenticateAsync(request, cancellationToken: cancellationToken)).Token);
        _ = login.KeepRenewing();
        return login;
    }

    public void Dispose() => _timer.Dispose();

    /// <summary>Gets a new token, if the server gives one.</summary>
    public async Task Renew(CancellationToken cancellationToken)
    {
        try
        {
            Token = (await _server.AuthenticateAsync(_request, deadline: DateTime.UtcNow + Interval, cancellationToken: cancellationToken)).Token;
        }
        catch (Exception exception) when (exception is RpcException or ObjectDisposedException)
        {
            // The calls themselves say what is wrong.
        }
    }

    private async Task KeepRenewing()
    {
        while (await _timer.WaitForNextTickAsync())
        {
            await Renew(CancellationToken.None);
        }
    }
}
