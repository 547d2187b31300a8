using Granary.Client;
using Grpc.Core;

namespace Granary.Server.Tests;

/// <summary>A server with the users root and ann, whose passwords are their names.</summary>
internal static class Tenants
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    /// <summary>Enables authentication, gives ann access to one prefix, and returns root's client.</summary>
    public static async Task<GranaryClient> Enable(InProcessServer server, string prefix)
    {
        using var client = new GranaryClient(server.Address);
        var admin = client.Administration;
        foreach (var name in (string[])["root", "ann"])
        {
            await admin.AddUserAsync(name, name, Cancellation);
            await admin.AddRoleAsync(name, Cancellation);
            await admin.GrantRoleAsync(name, name, Cancellation);
        }

        await admin.GrantPermissionAsync("ann", new Permission(KeyRange.Prefix(prefix), PermissionKind.ReadWrite), Cancellation);
        await admin.EnableAuthenticationAsync(Cancellation);
        return LogIn(server, "root");
    }

    public static GranaryClient LogIn(InProcessServer server, string name) => new(new GranaryClientOptions { Endpoints = { server.Address }, UserName = name, Password = name });

    public static async Task<Metadata> Headers(InProcessServer server, string name)
    {
        var login = await new Protos.Auth.AuthClient(server.Channel)
            .AuthenticateAsync(new Protos.AuthenticateRequest { Name = name, Password = name }, cancellationToken: Cancellation);
        return new Metadata { { "token", login.Token } };
    }
}
