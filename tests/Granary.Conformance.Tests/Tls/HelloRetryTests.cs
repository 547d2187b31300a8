namespace Granary.Conformance.Tests.Tls;

/// <summary>TLS 1.3 handshakes in which the server asks for another key share.</summary>
[Needs(Need.OpenSsl)]
public sealed class HelloRetryTests : IDisposable
{
    private const string OnlyP384 = """
        openssl_conf = init
        [init]
        ssl_conf = ssl
        [ssl]
        system_default = defaults
        [defaults]
        Groups = P-384
        """;

    private readonly string _directory = Directory.CreateTempSubdirectory("granary-tls-").FullName;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    [Trait(Tier.Name, Tier.Native)]
    public async Task A_second_client_hello_is_served_and_its_certificate_is_validated(Product product)
    {
        var authority = new Authority(_directory, "authority");
        string[] flags = ["--client-cert-auth", "--trusted-ca-file", authority.CertificateFile];
        var (server, address) = await Secured.Start(product, authority, flags);
        await using (server)
        {
            // Go lacks X448, the client's first choice. OpenSSL needs a policy that excludes it.
            var policy = Path.Combine(_directory, "openssl.cnf");
            await File.WriteAllTextAsync(policy, OnlyP384, Cancellation);
            server.Variables["OPENSSL_CONF"] = policy;
            await server.Kill(Cancellation);
            await server.StartAgain(Cancellation);

            Assert.True(await IsServed(address, authority.Issue("trusted")), server.Log);
            Assert.False(await IsServed(address, new Authority(_directory, "other").Issue("untrusted")));
        }
    }

    // A ChangeCipherSpec record hides the second ClientHello from .NET if both arrive together. -no_middlebox omits that record.
    private static async Task<bool> IsServed(string address, (string CertificateFile, string KeyFile) client)
    {
        var output = await Secured.RequestWithOpenSsl(
            address, ["-cert", client.CertificateFile, "-key", client.KeyFile, "-groups", "X448:P-384", "-no_middlebox", "-msg"]);
        Assert.Equal(2, output.AsSpan().Count(", ClientHello"));
        return output.Contains("200 OK", StringComparison.Ordinal);
    }
}
