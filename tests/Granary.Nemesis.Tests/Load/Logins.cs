using System.Collections.Concurrent;
using Grpc.Core;
using Grpc.Net.Client;

namespace Granary.Nemesis.Tests.Load;

/// <summary>
/// The users' tokens, shared by all clients. A restarted server does not know older tokens, so a new one is then requested.
/// </summary>
internal sealed class Logins : IDisposable
{
    /// <summary>The user with full access.</summary>
    public const string Root = "root";

    /// <summary>The role that grants access to the restricted keys.</summary>
    public const string Role = "editor";

    private const string Password = "a password";

    private readonly ConcurrentDictionary<string, Metadata> _headers = new();
    private readonly SemaphoreSlim _turn = new(1);

    /// <summary>The metadata for a user's calls, which is empty while authentication is disabled.</summary>
    public Metadata Of(string user) => _headers.IsEmpty ? Metadata.Empty : _headers[user];

    /// <summary>Returns metadata for root's calls that a server accepts now.</summary>
    public async Task<Metadata> LogInAsRoot(GrpcChannel channel) =>
        _headers.IsEmpty ? Metadata.Empty : await LogIn(channel, Root, Generous);

    /// <summary>Enables authentication.</summary>
    /// <param name="channel">A channel to a server on which authentication is still disabled.</param>
    /// <param name="from">The first key that a permitted user may read and write.</param>
    /// <param name="to">The exclusive end of that range.</param>
    public async Task Demand(GrpcChannel channel, string from, string to)
    {
        var auth = new Auth.AuthClient(channel);
        await auth.RoleAddAsync(new AuthRoleAddRequest { Name = Root });
        await auth.RoleAddAsync(new AuthRoleAddRequest { Name = Role });
        await auth.RoleGrantPermissionAsync(new AuthRoleGrantPermissionRequest
        {
            Name = Role,
            Perm = new Permission { PermType = Permission.Types.Type.Readwrite, Key = Bytes(from), RangeEnd = Bytes(to) },
        });
        await auth.UserAddAsync(new AuthUserAddRequest { Name = Root, Password = Password });
        await auth.UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = Root, Role = Root });
        await auth.AuthEnableAsync(new AuthEnableRequest());
        await Renew(channel, Root, before: null);
    }

    /// <summary>Creates a user without permissions.</summary>
    /// <exception cref="RpcException">The user may or may not have been created.</exception>
    public async Task Add(GrpcChannel channel, string user, DateTime deadline)
    {
        await new Auth.AuthClient(channel).UserAddAsync(new AuthUserAddRequest { Name = user, Password = Password }, Of(Root), deadline);
        await Renew(channel, user, before: null);
    }

    /// <summary>Gets a new token, unless another caller has already done so.</summary>
    /// <param name="channel">A channel to the server that rejected the token.</param>
    /// <param name="user">The token's user.</param>
    /// <param name="before">The metadata of the rejected call; null if there is none.</param>
    /// <exception cref="RpcException">No token could be obtained.</exception>
    public async Task Renew(GrpcChannel channel, string user, Metadata? before)
    {
        // Only one caller logs in, and the others do not queue up for a member that does not respond.
        if (!await _turn.WaitAsync(Requests.ShortDeadline))
        {
            throw new RpcException(new Status(StatusCode.Unauthenticated, "another login is in progress"));
        }

        try
        {
            if (_headers.GetValueOrDefault(user) == before)
            {
                _headers[user] = await LogIn(channel, user, Requests.ShortDeadline);
            }
        }
        finally
        {
            _turn.Release();
        }
    }

    public void Dispose() => _turn.Dispose();

    private static async Task<Metadata> LogIn(GrpcChannel channel, string user, TimeSpan timeout)
    {
        var login = await new Auth.AuthClient(channel).AuthenticateAsync(
            new AuthenticateRequest { Name = user, Password = Password }, deadline: DateTime.UtcNow + timeout);
        return new Metadata { { "token", login.Token } };
    }
}
