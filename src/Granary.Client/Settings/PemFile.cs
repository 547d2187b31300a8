using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Granary.Platform;

namespace Granary.Client;

/// <summary>The certificates that a setting's file had when it was read. Every error is an <see cref="ArgumentException"/>.</summary>
internal sealed class PemFile
{
    private readonly Source _source;
    private readonly Source? _keySource;
    private readonly string _text;
    private readonly string? _keyText;

    private PemFile(Source source, Source? keySource)
    {
        _source = source;
        _keySource = keySource;
        _text = source.Read();
        _keyText = keySource?.Read();
        ParseCertificates();
        if (_keyText is not null)
        {
            AddKey();
        }
    }

    /// <summary>At least one certificate. In a client's chain, the first has the private key.</summary>
    public X509Certificate2Collection Certificates { get; } = [];

    public static PemFile OfAuthorities(string path) => new(new Source("CaFile", Path.GetFullPath(path)), keySource: null);

    public static PemFile OfClient(string path, string? keyPath)
    {
        var source = new Source("CertificateFile", Path.GetFullPath(path));
        return new PemFile(source, keyPath is null ? source : new Source("KeyFile", Path.GetFullPath(keyPath)));
    }

    /// <summary>Returns this instance unless the content has changed.</summary>
    public PemFile ReadAgain() => _source.Read() == _text && _keySource?.Read() == _keyText ? this : new PemFile(_source, _keySource);

    private void ParseCertificates()
    {
        try
        {
            Certificates.ImportFromPem(_text);
        }
        catch (CryptographicException exception)
        {
            throw new ArgumentException($"{_source} contains a damaged certificate: {exception.Message}", exception);
        }

        // With no CA, the client would trust the system's instead.
        if (Certificates.Count == 0)
        {
            throw new ArgumentException($"{_source} contains no certificate in PEM.");
        }
    }

    private void AddKey()
    {
        try
        {
            Certificates[0] = TlsKeys.MakeUsable(X509Certificate2.CreateFromPem(_text, _keyText));
        }
        catch (Exception exception) when (exception is CryptographicException or ArgumentException)
        {
            throw new ArgumentException(
                $"{_keySource} has no unencrypted private key for the first certificate of CertificateFile. Set KeyFile to that key.",
                exception);
        }
    }

    private sealed record Source(string Setting, string Path)
    {
        public string Read()
        {
            try
            {
                return File.ReadAllText(Path);
            }
            catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
            {
                throw new ArgumentException($"{Setting} cannot be read: {exception.Message}", exception);
            }
        }

        public override string ToString() => $"{Setting} {Path}";
    }
}
