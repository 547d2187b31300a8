using Google.Protobuf;
using Grpc.Core;
using Grpc.Core.Interceptors;

namespace Granary.Upgrade.Fixtures;

/// <summary>The users and roles that every fixture has.</summary>
public static class Accounts
{
    public const string Root = "root";

    /// <summary>May read the keys below <c>app/</c>, and nothing else.</summary>
    public const string Reader = "alice";

    /// <summary>Logs in; returns a channel whose calls carry the user's token.</summary>
    public static async Task<CallInvoker> LogIn(CallInvoker server, string user, CancellationToken cancellationToken)
    {
        var login = await new Auth.AuthClient(server).AuthenticateAsync(
            new AuthenticateRequest { Name = user, Password = PasswordOf(user) }, cancellationToken: cancellationToken);
        return server.Intercept(headers =>
        {
            headers.Add("token", login.Token);
            return headers;
        });
    }

    internal static async Task Add(CallInvoker server, string user, string role, string? readablePrefix, CancellationToken cancellationToken)
    {
        var auth = new Auth.AuthClient(server);
        await auth.RoleAddAsync(new AuthRoleAddRequest { Name = role }, cancellationToken: cancellationToken);
        if (readablePrefix is not null)
        {
            var permission = new Permission { Key = ByteString.CopyFromUtf8(readablePrefix + "/"), RangeEnd = ByteString.CopyFromUtf8(readablePrefix + "0") };
            await auth.RoleGrantPermissionAsync(new AuthRoleGrantPermissionRequest { Name = role, Perm = permission }, cancellationToken: cancellationToken);
        }

        await auth.UserAddAsync(new AuthUserAddRequest { Name = user, Password = PasswordOf(user) }, cancellationToken: cancellationToken);
        await auth.UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = user, Role = role }, cancellationToken: cancellationToken);
    }

    private static string PasswordOf(string user) => $"password of {user}";
}
