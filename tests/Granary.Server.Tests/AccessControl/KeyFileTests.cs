using System.Buffers.Text;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Google.Protobuf;
using Granary.Mvcc.Auth;
using Granary.Protos;
using Granary.Security.Jwt;
using Granary.Security.Tls;
using Granary.Settings;
using Granary.TestSupport;

namespace Granary.Server.Tests.AccessControl;

/// <summary>Each common mistake with a certificate or a key has a message of its own.</summary>
public sealed class KeyFileTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("granary-keys-").FullName;
    private readonly Authority _authority;
    private readonly (string CertificateFile, string KeyFile) _server;

    public KeyFileTests()
    {
        _authority = new Authority(_directory, "authority");
        _server = _authority.Issue("server");
    }

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Fact]
    public void Mistakes_are_named()
    {
        using var key = ECDsa.Create();
        key.ImportFromPem(File.ReadAllText(_server.KeyFile));
        var encrypted = Write("encrypted", key.ExportEncryptedPkcs8PrivateKeyPem("x", new PbeParameters(PbeEncryptionAlgorithm.Aes128Cbc, HashAlgorithmName.SHA256, 1)));
        var reversed = Write("reversed", File.ReadAllText(_authority.CertificateFile) + File.ReadAllText(_server.CertificateFile));
        Assert.Contains("the key is encrypted", Refusal(_server.CertificateFile, encrypted), StringComparison.Ordinal);
        Assert.Contains("wrong order: the key belongs to certificate number 2", Refusal(reversed, _server.KeyFile), StringComparison.Ordinal);
        Assert.Contains("does not match the certificate of CN=server", Refusal(_server.CertificateFile, _authority.Issue("other").KeyFile), StringComparison.Ordinal);
        Assert.Contains("contains a PRIVATE KEY, not a certificate", Refusal(_server.KeyFile, _server.CertificateFile), StringComparison.Ordinal);
        Assert.Contains("contains no private key", Refusal(_server.CertificateFile, _server.CertificateFile), StringComparison.Ordinal);
        Assert.Contains("it does not exist", Refusal(_server.CertificateFile, "missing.pem"), StringComparison.Ordinal);
        Assert.Contains("it is a directory", Refusal(_directory, _server.KeyFile), StringComparison.Ordinal);
    }

    [Fact]
    [Needs(Need.OpenSsl)]
    public async Task An_ed25519_certificate_is_refused_with_the_alternatives()
    {
        var (certificate, key) = (Path.Combine(_directory, "ed.pem"), Path.Combine(_directory, "ed.key"));
        string[] request = ["req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=ed", "-keyout", key, "-out", certificate];
        await Tool.End(Tool.Start(Needs.Use(Need.OpenSsl), request), TestContext.Current.CancellationToken);
        Assert.Contains("an Ed25519 key, which .NET's TLS does not support. Use an ECDSA", Refusal(certificate, key), StringComparison.Ordinal);
    }

    [Fact]
    public void Key_and_chain_may_share_one_file_in_any_encoding()
    {
        var text = string.Concat(((string[])[_server.KeyFile, _server.CertificateFile, _authority.CertificateFile]).Select(File.ReadAllText)).ReplaceLineEndings("\r\n");
        foreach (var encoding in (Encoding[])[Encoding.ASCII, Encoding.UTF8, Encoding.Unicode])
        {
            var file = Write("all", text, encoding);
            Assert.Equal("CN=server", CertificateFiles.ReadWithChain(file, "cert-file", file, "key-file").TargetCertificate.Subject);
        }
    }

    [Theory]
    [InlineData("CN=ca, O=Acme, E=ops@acme.example", true, true)]
    [InlineData("O=ACME, CN=ca", true, true)]
    [InlineData("O=ACME, CN=ca", false, true)]
    [InlineData("CN=other, O=Acme", false, false)]
    public void A_revocation_list_applies_to_the_certificates_of_its_issuer_however_it_spells_the_name(string listIssuer, bool namesKey, bool isRevoked)
    {
        using var key = ECDsa.Create();
        var (signer, identifier) = (X509SignatureGenerator.CreateForECDsa(key), X509AuthorityKeyIdentifierExtension.CreateFromSubjectKeyIdentifier([1, 2, 3]));
        var request = new CertificateRequest("CN=client", key, HashAlgorithmName.SHA256);
        if (namesKey)
        {
            request.CertificateExtensions.Add(identifier);
        }

        var tomorrow = DateTimeOffset.UtcNow.AddDays(1);
        using var client = request.Create(new X500DistinguishedName("CN=ca, O=Acme, E=ops@acme.example"), signer, DateTimeOffset.UtcNow, tomorrow, [7]);
        var list = new CertificateRevocationListBuilder();
        list.AddEntry(client);
        var revoked = RevocationList.Parse(list.Build(new X500DistinguishedName(listIssuer), signer, 1, tomorrow, HashAlgorithmName.SHA256, identifier));
        Assert.Equal(isRevoked, revoked.Error([client]) is not null);
    }

    [Fact]
    public void A_short_secret_signs_as_plain_hmac_does()
    {
        var options = new JwtOptions("HS512", null, Write("secret", "short"), TimeSpan.FromMinutes(1));
        var token = new JwtTokens(options, TimeProvider.System).Assign(AuthState.Initial, new User { Name = ByteString.CopyFromUtf8("ann") }, 1);
        var signed = token.LastIndexOf('.');
        Assert.Equal(Base64Url.EncodeToString(HMACSHA512.HashData("short"u8, Encoding.ASCII.GetBytes(token[..signed]))), token[(signed + 1)..]);
        Assert.Contains("has 5 bytes", JwtKeys.Read(options).Weakness, StringComparison.Ordinal);
    }

    private static string Refusal(string certificate, string key) =>
        Assert.Throws<SettingsException>(() => CertificateFiles.ReadWithChain(certificate, "cert-file", key, "key-file")).Message;

    private string Write(string name, string text, Encoding? encoding = null)
    {
        var file = Path.Combine(_directory, name);
        File.WriteAllText(file, text, encoding ?? Encoding.ASCII);
        return file;
    }
}
