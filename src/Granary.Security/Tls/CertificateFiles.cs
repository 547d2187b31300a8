using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Granary.Platform;
using Granary.Settings;

namespace Granary.Security.Tls;

/// <summary>The contents of a server's TLS files, read together.</summary>
/// <param name="Server">The server's certificate, key and chain.</param>
/// <param name="Authorities">The CAs of clients; null if clients need no certificate.</param>
/// <param name="Revoked">The revoked client certificates.</param>
internal sealed record CertificateFiles(SslStreamCertificateContext Server, X509Certificate2Collection? Authorities, RevocationList Revoked)
{
    // The handshake has 16 bits for the size of the list of CA names, and some clients accept less.
    private const int MaxAuthorityNameBytes = 16 << 10;

    // A revocation list is the largest of these files.
    private const int MaxFileBytes = 64 << 20;

    /// <exception cref="SettingsException">A file cannot be used.</exception>
    public static CertificateFiles Read(TlsOptions options)
    {
        if (options.Secret is { } secret)
        {
            return new(ContextOf(secret.IssueForMember(options.Hosts), [], secret.Authorities), secret.Authorities, RevocationList.Empty);
        }

        var authorities = options.TrustedCaFile is { } authoritiesFile ? ReadAll(authoritiesFile, "trusted-ca-file") : null;
        return new CertificateFiles(
            ReadWithChain(options.CertificateFile!, "cert-file", options.KeyFile!, "key-file", authorities), authorities, ReadRevoked(options.ClientCrlFile, "client-crl-file"));
    }

    /// <summary>Reads a certificate, the chain that follows it in its file, and its key.</summary>
    /// <param name="file">The file of the certificate.</param>
    /// <param name="setting">The flag that names it.</param>
    /// <param name="keyFile">The file of the key.</param>
    /// <param name="keySetting">The flag that names it.</param>
    /// <param name="clientAuthorities">The CAs whose names a server sends, so that a client with several certificates can choose one.</param>
    /// <exception cref="SettingsException">A file cannot be used.</exception>
    public static SslStreamCertificateContext ReadWithChain(string file, string setting, string keyFile, string keySetting, X509Certificate2Collection? clientAuthorities = null)
    {
        var chain = ReadAll(file, setting);
        var key = Use(keyFile, keySetting, ReadKey);
        var own = Use(file, setting, _ => WithKey(chain, key, keyFile));
        chain.RemoveAt(0);

        return Use(file, setting, _ => ContextOf(own, chain, clientAuthorities));
    }

    /// <summary>Returns the same files with other CAs of clients.</summary>
    public CertificateFiles Trusting(X509Certificate2Collection authorities) =>
        new(ContextOf(Server.TargetCertificate, [.. Server.IntermediateCertificates], authorities), authorities, Revoked);

    /// <exception cref="SettingsException">The file cannot be used.</exception>
    public static RevocationList ReadRevoked(string? file, string setting) => file is null ? RevocationList.Empty : Use(file, setting, RevocationList.Parse);

    /// <summary>Reads all certificates of a file.</summary>
    /// <exception cref="SettingsException">The file cannot be used.</exception>
    public static X509Certificate2Collection ReadAll(string file, string setting) => Use(file, setting, Parse);

    /// <exception cref="FormatException">The file's content has no certificate.</exception>
    public static X509Certificate2Collection Parse(byte[] bytes)
    {
        var blocks = Pem.Blocks(bytes);
        X509Certificate2Collection certificates = [.. blocks.Where(static block => block.Label == "CERTIFICATE").Select(static block => X509CertificateLoader.LoadCertificate(block.Der))];
        return certificates.Count > 0 ? certificates
            : blocks is [var first, ..] ? throw new FormatException($"it contains a {first.Label}, not a certificate")
            : throw new FormatException("it contains no certificate in PEM. Convert DER with `openssl x509 -inform der`, and PKCS#12 with `openssl pkcs12 -nokeys`");
    }

    /// <summary>Parses a file, and reports a failure with the names of the file and its flag.</summary>
    public static T Use<T>(string file, string setting, Func<byte[], T> read)
    {
        try
        {
            return new FileInfo(file) is { Exists: true, Length: > MaxFileBytes }
                ? throw new FormatException("it is larger than 64 MiB")
                : read(File.ReadAllBytes(file));
        }
        catch (Exception exception) when (exception is FormatException or CryptographicException or IOException
            or UnauthorizedAccessException or ArgumentException or NotSupportedException)
        {
            var problem = exception switch
            {
                FormatException => exception.Message,
                IOException or UnauthorizedAccessException => SystemErrors.OfFile(exception, file),
                _ => "it contains a certificate that is damaged or of an unsupported kind. Inspect it with `openssl x509 -text -in FILE`",
            };
            throw new SettingsException($"--{setting}: {file} cannot be used: {problem}");
        }
    }

    private static SslStreamCertificateContext ContextOf(
        X509Certificate2 own, X509Certificate2Collection chain, X509Certificate2Collection? clientAuthorities)
    {
        var sendsNames = SystemTls.CanSendAuthorityNames
            && clientAuthorities?.Sum(static authority => authority.SubjectName.RawData.Length) <= MaxAuthorityNameBytes;
        var trust = sendsNames ? SslCertificateTrust.CreateForX509Collection(clientAuthorities!, sendTrustInHandshake: true) : null;
        return SslStreamCertificateContext.Create(own, chain, offline: true, trust);
    }

    private static string ReadKey(byte[] bytes)
    {
        var text = Pem.Text(bytes);
        if (text.Contains("BEGIN ENCRYPTED PRIVATE KEY", StringComparison.Ordinal) || text.Contains("Proc-Type: 4,ENCRYPTED", StringComparison.Ordinal))
        {
            throw new FormatException("the key is encrypted, and there is no setting for its passphrase. Decrypt it with `openssl pkey -in FILE -out NEW`");
        }

        return Pem.Blocks(bytes).Find(static block => block.Label.EndsWith("PRIVATE KEY", StringComparison.Ordinal)) is ({ } label, var der)
            ? PemEncoding.WriteString(label, der)
            : throw new FormatException("it contains no private key in PEM");
    }

    private static X509Certificate2 WithKey(X509Certificate2Collection chain, string key, string keyFile)
    {
        if (TryCombine(chain[0], key) is { } own)
        {
            return SystemTls.MakeUsable(own);
        }

        if (chain.ToList().FindIndex(other => TryCombine(other, key) is not null) is > 0 and var index)
        {
            throw new FormatException($"the chain is in the wrong order: the key belongs to certificate number {index + 1}, which must come first, followed by its issuers");
        }

        var unsupported = chain[0].PublicKey.Oid.Value switch
        {
            "1.3.101.112" => "Ed25519",
            "1.3.101.113" => "Ed448",
            "1.2.840.113549.1.1.10" => "RSA-PSS",
            _ => null,
        };
        throw new FormatException(unsupported is null
            ? $"the private key in {keyFile} does not match the certificate of {chain[0].Subject}"
            : $"the certificate has an {unsupported} key, which .NET's TLS does not support. Use an ECDSA (P-256) or RSA key; the CA may keep its own");
    }

    private static X509Certificate2? TryCombine(X509Certificate2 certificate, string key)
    {
        try
        {
            return X509Certificate2.CreateFromPem(certificate.ExportCertificatePem(), key);
        }
        catch (Exception exception) when (exception is CryptographicException or ArgumentException or NotSupportedException)
        {
            return null;
        }
    }
}
