using System.Security.Cryptography.X509Certificates;
using Granary.Protos;
using Grpc.Core;

namespace Granary.Client.Tests;

/// <summary>A client authenticates with a password or a certificate.</summary>
public sealed class SecurityTests(BothServers servers) : ClientTest(servers)
{
    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    [Trait(Tier.Name, Tier.Native)]
    public async Task A_client_with_a_password_logs_in_and_does_so_again_after_a_restart(Product product)
    {
        await using var server = await Server.Start(product, Cancellation);
        await DemandUsers(server);
        await using var client = To(server, "root", "secret");
        await client.PutAsync("a", "1", cancellationToken: Cancellation);
        await using var saving = To(server, "root", "secret");
        await saving.GetAsync("a", Cancellation);
        await using var lease = await client.GrantLeaseAsync(TimeSpan.FromSeconds(30), Cancellation);
        await using var updates = client.WatchAsync("a", new WatchOptions { ReportProgress = true }, Cancellation)
            .GetAsyncEnumerator(Cancellation);
        Assert.True(await updates.MoveNextAsync());

        // A restart invalidates all tokens.
        await server.Kill(Cancellation);
        await server.StartAgain(Cancellation);
        var saved = 0L;
        await foreach (var piece in saving.SnapshotAsync(Cancellation))
        {
            saved += piece.Length;
        }

        Assert.NotEqual(0, saved);
        await client.PutAsync("a", "2", cancellationToken: Cancellation);
        do
        {
            Assert.True(await updates.MoveNextAsync());
        }
        while (updates.Current.Events.Count == 0);

        Assert.Equal("2", updates.Current.Events[0].Value.ToString());
        Assert.NotNull(await client.GetLeaseAsync(lease.Id, cancellationToken: Cancellation));

        await using var wrong = To(server, "root", "wrong");
        var refused = await Assert.ThrowsAsync<GranaryException>(() => wrong.GetAsync("a", Cancellation));
        Assert.Equal("etcdserver: authentication failed, invalid user ID or password", refused.Message);

        await using var other = To(server, "other", "other");
        var denied = await Assert.ThrowsAsync<GranaryException>(() => other.PutAsync("a", "3", cancellationToken: Cancellation));
        Assert.Equal((StatusCode.PermissionDenied, false), (denied.StatusCode, denied.MayHaveHappened));
        var unwatched = await Assert.ThrowsAsync<GranaryException>(async () =>
        {
            await foreach (var update in other.WatchAsync("a", cancellationToken: Cancellation))
            {
                Assert.Fail($"It is told {update}.");
            }
        });
        Assert.Equal(StatusCode.PermissionDenied, unwatched.StatusCode);
    }

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task A_password_is_ignored_until_authentication_is_enabled(Product product)
    {
        await using var server = await Server.Start(product, Cancellation);
        await using var client = To(server, "root", "secret");
        await client.PutAsync("a", "1", cancellationToken: Cancellation);
        await DemandUsers(server);
        await client.PutAsync("a", "2", cancellationToken: Cancellation);
    }

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task A_client_with_a_certificate_of_the_CA_is_admitted(Product product)
    {
        var directory = Directory.CreateTempSubdirectory("granary-client-").FullName;
        try
        {
            var authority = new Authority(directory, "authority");
            var (certificateFile, keyFile) = authority.Issue("server");
            var address = $"https://127.0.0.1:{LoopbackPorts.Take()}";
            await using var server = await Server.Start(
                product,
                Cancellation,
                "--listen-client-urls", address, "--advertise-client-urls", address, "--cert-file", certificateFile, "--key-file", keyFile,
                "--client-cert-auth", "--trusted-ca-file", authority.CertificateFile);

            await using var trusting = Client(shown: null, TimeSpan.FromSeconds(3));
            await Assert.ThrowsAsync<GranaryException>(() => trusting.PutAsync("a", "1", cancellationToken: Cancellation));

            var known = authority.Issue("known");
            using var certificate = X509Certificate2.CreateFromPemFile(known.CertificateFile, known.KeyFile);
            await using var client = Client(certificate, TimeSpan.FromSeconds(60));
            await client.PutAsync("a", "1", cancellationToken: Cancellation);
            Assert.NotNull(await client.GetAsync("a", Cancellation));

            GranaryClient Client(X509Certificate2? shown, TimeSpan timeout)
            {
                var options = new GranaryClientOptions { ClientCertificate = shown, CallTimeout = timeout };
                options.Endpoints.Add(address);
                options.TrustedAuthorities.ImportFromPemFile(authority.CertificateFile);
                return new GranaryClient(options);
            }
        }
        finally
        {
            Directory.Delete(directory, recursive: true);
        }
    }

    private static async Task DemandUsers(Server server)
    {
        var auth = new Auth.AuthClient(server.Channel);
        await auth.RoleAddAsync(new AuthRoleAddRequest { Name = "root" }, cancellationToken: Cancellation);
        await auth.UserAddAsync(new AuthUserAddRequest { Name = "root", Password = "secret" }, cancellationToken: Cancellation);
        await auth.UserAddAsync(new AuthUserAddRequest { Name = "other", Password = "other" }, cancellationToken: Cancellation);
        await auth.UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = "root", Role = "root" }, cancellationToken: Cancellation);
        await auth.AuthEnableAsync(new AuthEnableRequest(), cancellationToken: Cancellation);
    }
}
