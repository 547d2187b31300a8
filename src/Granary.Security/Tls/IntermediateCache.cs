using System.Collections.Concurrent;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Granary.Security.Tls;

/// <summary>Remembers the intermediate certificates with which each client certificate was accepted.</summary>
/// <remarks>
/// A resumed session is validated again, so that a certificate that has since expired or been revoked is rejected. But OpenSSL keeps only the leaf in a
/// session ticket. Tickets stay valid when the TLS files are reloaded, so this cache lives as long as the server and evicts nothing.
/// </remarks>
internal sealed class IntermediateCache
{
    private const int Capacity = 10_000;

    private readonly ConcurrentDictionary<string, byte[][]> _byLeaf = new();
    private volatile bool _isFull;

    /// <summary>Whether no more chains fit. The server then disables resumption, so that clients always send their chains.</summary>
    public bool IsFull => _isFull;

    public IEnumerable<X509Certificate2> Of(X509Certificate2 leaf) => _byLeaf.GetValueOrDefault(Key(leaf), []).Select(X509CertificateLoader.LoadCertificate);

    /// <param name="chain">A valid chain, from the leaf to the trusted CA.</param>
    public void Add(X509Certificate2[] chain)
    {
        if (chain is [var leaf, _, .., _] && !_isFull)
        {
            _byLeaf[Key(leaf)] = [.. chain[1..^1].Select(static intermediate => intermediate.RawData)];
            _isFull = _byLeaf.Count >= Capacity;
        }
    }

    private static string Key(X509Certificate2 leaf) => leaf.GetCertHashString(HashAlgorithmName.SHA256);
}
