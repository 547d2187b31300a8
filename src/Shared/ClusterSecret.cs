using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

// Granary.Client compiles this file too, so that neither project depends on the other.
#if !GRANARY_CLIENT
using TlsKeys = Granary.Platform.SystemTls;

namespace Granary.Settings;
#else
using Granary.Platform;

namespace Granary.Client;
#endif

/// <summary>The secret that all programs of a cluster share, and the certificates with which they prove it to each other in TLS.</summary>
/// <remarks>
/// The secret determines the key of a CA, so each holder issues a certificate that all others can verify. The text has one secret a line:
/// the first issues the certificates, and those of every line are accepted, which lets a rolling deployment replace it. The derivation and
/// the CA's name are part of the protocol between releases.
/// </remarks>
internal sealed class ClusterSecret
{
    private const int MinLength = 32;
    private const int MaxLines = 4;
    private const int MaxTextLength = 4096;

    // A random secret of the minimum length has 30 runs of three characters, nearly all different. A repeated word has few.
    private const int MinDistinctRuns = 24;

    // Anyone can fetch a server's certificate, and test guesses against it.
    private const int Iterations = 100_000;

    private const string Remedy = "Generate one with `openssl rand -hex 32`";
    private const string ServerAuthentication = "1.3.6.1.5.5.7.3.1";
    private const string ClientAuthentication = "1.3.6.1.5.5.7.3.2";

    // A certificate is valid for as long as its secret is in use, whatever the clocks say.
    private static readonly DateTimeOffset NotBefore = DateTimeOffset.UnixEpoch;
    private static readonly DateTimeOffset NotAfter = new(2200, 1, 1, 0, 0, 0, TimeSpan.Zero);

    private readonly string[] _lines;
    private readonly Lazy<X509Certificate2Collection> _authorities;
    private readonly Lazy<X509Certificate2> _own;

    private ClusterSecret(string[] lines)
    {
        _lines = lines;
        _authorities = new(() => [.. lines.Select(AuthorityOf)]);
        _own = new(() => IssueForMember(hosts: []));
    }

    /// <summary>The secrets, one a line.</summary>
    public string Text => string.Join('\n', _lines);

    /// <summary>The CA of each line.</summary>
    public X509Certificate2Collection Authorities => _authorities.Value;

    /// <summary>The certificate that this process presents to others that have the secret.</summary>
    public X509Certificate2 Certificate => _own.Value;

    /// <exception cref="FormatException">A secret is weak. The message does not repeat it.</exception>
    public static ClusterSecret Parse(string text)
    {
        var lines = text.Split(['\r', '\n'], StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);
        if (text.Length > MaxTextLength || lines.Length > MaxLines || lines.Any(static line => line.Any(IsNoText)))
        {
            throw new FormatException($"a secret is one line of text, and at most {MaxLines} can be listed. {Remedy}");
        }

        return lines.Length == 0 || lines.Any(IsWeak)
            ? throw new FormatException($"the secret is too weak: it needs at least {MinLength} random characters. {Remedy}")
            : new ClusterSecret(lines);
    }

    /// <exception cref="FormatException">The file cannot be read, or a secret is weak.</exception>
    public static ClusterSecret Read(string path)
    {
        try
        {
            using var reader = new StreamReader(path);
            var text = new char[MaxTextLength + 1];
            return Parse(new string(text, 0, reader.ReadBlock(text)));
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException or ArgumentException)
        {
            // The path is not repeated, because it may be the secret itself.
            var problem = Directory.Exists(path) ? "is a directory" : File.Exists(path) ? "cannot be read by this user" : "does not exist";
            throw new FormatException($"the file {problem}. This setting takes the path of a file that holds the secret");
        }
    }

    /// <summary>Issues a certificate for every port. The hosts are for clients that verify a server's name.</summary>
    public X509Certificate2 IssueForMember(IEnumerable<string> hosts)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var names = new SubjectAlternativeNameBuilder();
        foreach (var host in hosts.Concat(["localhost", "127.0.0.1", "::1"]).Distinct())
        {
            if (IPAddress.TryParse(host, out var address))
            {
                names.AddIpAddress(address);
            }
            else if (Uri.CheckHostName(host) == UriHostNameType.Dns)
            {
                names.AddDnsName(host);
            }
        }

        using var issued = Issue("OU=member, O=Granary", key, Usages(ServerAuthentication, ClientAuthentication), names.Build());
        return TlsKeys.MakeUsable(issued.CopyWithPrivateKey(key));
    }

    /// <summary>Issues a certificate that opens only client ports. It has no common name, and so names no user.</summary>
    public X509Certificate2 IssueForClient(ECDsa key) => Issue("OU=client, O=Granary", key, Usages(ClientAuthentication));

    /// <summary>Returns why a certificate does not prove that its sender has the secret, or null.</summary>
    public string? Error(X509Certificate? certificate)
    {
        if (certificate is not X509Certificate2 sent)
        {
            return "it has sent no certificate, so it does not have the secret";
        }

        using var chain = new X509Chain();
        var policy = chain.ChainPolicy;
        (policy.TrustMode, policy.RevocationMode) = (X509ChainTrustMode.CustomRootTrust, X509RevocationMode.NoCheck);
        policy.DisableCertificateDownloads = true;
        policy.CustomTrustStore.AddRange(Authorities);
        policy.ApplicationPolicy.Add(new Oid(ServerAuthentication));
        return chain.Build(sent) && chain.ChainElements.Count == 2
            ? null
            : "its certificate is not from this secret. Give all the same secret, and list a new one everywhere before it comes first";
    }

    private static bool IsNoText(char letter) => char.IsControl(letter) || letter == '\uFFFD';

    private static bool IsWeak(string line) => line.Length < MinLength
        || Enumerable.Range(0, line.Length - 2).Select(start => line.Substring(start, 3)).Distinct().Count() < MinDistinctRuns;

    private static X509EnhancedKeyUsageExtension Usages(params string[] oids)
    {
        OidCollection usages = [.. oids.Select(static oid => new Oid(oid))];
        return new X509EnhancedKeyUsageExtension(usages, critical: false);
    }

    // Each process signs the CA itself. Its name and key are the same everywhere, and a chain needs no more.
    private static X509Certificate2 AuthorityOf(string secret)
    {
        var scalar = Rfc2898DeriveBytes.Pbkdf2(secret, "granary cluster secret 1"u8, Iterations, HashAlgorithmName.SHA256, 32);

        // The key must be less than the order of the curve.
        scalar[0] &= 0x7F;
        using var key = ECDsa.Create(new ECParameters { Curve = ECCurve.NamedCurves.nistP256, D = scalar });
        var id = SHA256.HashData(key.ExportSubjectPublicKeyInfo())[..8];
        var request = new CertificateRequest($"CN=Granary secret {Convert.ToHexString(id)}", key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(true, hasPathLengthConstraint: true, 0, critical: true));
        request.CertificateExtensions.Add(new X509KeyUsageExtension(X509KeyUsageFlags.KeyCertSign, critical: true));
        request.CertificateExtensions.Add(new X509SubjectKeyIdentifierExtension(id, critical: false));
        return request.CreateSelfSigned(NotBefore, NotAfter);
    }

    private X509Certificate2 Issue(string subject, ECDsa key, params X509Extension[] extensions)
    {
        var authority = Authorities[0];
        var request = new CertificateRequest(subject, key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(new X509KeyUsageExtension(X509KeyUsageFlags.DigitalSignature, critical: true));
        request.CertificateExtensions.Add(X509AuthorityKeyIdentifierExtension.CreateFromCertificate(
            authority, includeKeyIdentifier: true, includeIssuerAndSerial: false));
        Array.ForEach(extensions, request.CertificateExtensions.Add);
        return request.Create(authority, NotBefore, NotAfter, RandomNumberGenerator.GetBytes(16));
    }
}
