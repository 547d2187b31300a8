using System.Net.Security;
using System.Security.Cryptography.X509Certificates;

// Granary.Client compiles this file too, so that neither project depends on the other.
#if !GRANARY_CLIENT
namespace Granary.Security.Trust;
#else
namespace Granary.Client.Connections;
#endif

/// <summary>Verifies certificate chains against the CAs of a file, as Go does.</summary>
/// <remarks>
/// Go ends a chain at any trusted certificate, and tries every CA with the issuer's name. .NET ends a chain only at a self-signed certificate, and tries
/// only the first CA with that name, which fails while a CA is being replaced by one with the same subject.
/// </remarks>
internal static class ChainTrust
{
    /// <summary>Returns the policy for chains that end at one of these CAs, or at one of the system's if there are none.</summary>
    public static X509ChainPolicy Policy(X509Certificate2Collection? authorities)
    {
        var policy = new X509ChainPolicy { RevocationMode = X509RevocationMode.NoCheck, DisableCertificateDownloads = true };
        if (authorities is not null)
        {
            policy.TrustMode = X509ChainTrustMode.CustomRootTrust;
            policy.CustomTrustStore.AddRange(authorities);
            policy.ExtraStore.AddRange(authorities);
        }

        return policy;
    }

    /// <summary>Whether a client accepts a server's certificate, given the arguments of its validation callback.</summary>
    public static bool AcceptsServer(X509Certificate? certificate, X509Chain? built, SslPolicyErrors errors, X509Certificate2Collection? authorities) =>
        errors == SslPolicyErrors.None
        || (errors == SslPolicyErrors.RemoteCertificateChainErrors && certificate is X509Certificate2 leaf
            && Verify(leaf, built!, authorities) is (var chain, null) && chain.All(static link => AllowsUsage(link, "1.3.6.1.5.5.7.3.1")));

    /// <summary>Whether a certificate's extended key usage allows a purpose. Unlike .NET, Go also honors anyExtendedKeyUsage.</summary>
    public static bool AllowsUsage(X509Certificate2 certificate, string oid) => certificate.Extensions.OfType<X509EnhancedKeyUsageExtension>().All(
        extension => extension.EnhancedKeyUsages[oid] is not null || extension.EnhancedKeyUsages["2.5.29.37.0"] is not null);

    /// <summary>Searches for a valid chain. The caller checks its extended key usage.</summary>
    /// <param name="leaf">The certificate.</param>
    /// <param name="built">A chain that was built with <see cref="Policy"/>. Its extra store has the certificates that the peer sent.</param>
    /// <param name="authorities">The trusted CAs, or null for the system's.</param>
    /// <param name="intermediates">Further untrusted certificates to build with.</param>
    /// <returns>The chain from the leaf to the trusted CA, or why there is none.</returns>
    public static (X509Certificate2[] Chain, string? Error) Verify(
        X509Certificate2 leaf, X509Chain built, X509Certificate2Collection? authorities, IEnumerable<X509Certificate2>? intermediates = null)
    {
        var result = Evaluate(built, authorities);
        if (result.Error is null)
        {
            return result;
        }

        X509Certificate2[] untrusted = [.. built.ChainPolicy.ExtraStore.Where(sent => authorities is null || !IsAmong(authorities, sent)), .. intermediates ?? []];
        var namesakes = authorities?.GroupBy(static authority => authority.Subject).Where(static group => group.Count() > 1).SelectMany(static group => group) ?? [];
        foreach (var (index, trusted) in namesakes.Select(static authority => new X509Certificate2Collection(authority)).Prepend(authorities).Select(static (trusted, index) => (index, trusted)))
        {
            // Disposing of a chain leaves the certificates of its elements intact.
            using var chain = new X509Chain { ChainPolicy = Policy(trusted) };
            chain.ChainPolicy.ExtraStore.AddRange(untrusted);
            chain.Build(leaf);
            var attempt = Evaluate(chain, trusted);
            if (attempt.Error is null)
            {
                return attempt;
            }

            result = index == 0 ? attempt : result;
        }

        return result;
    }

    private static (X509Certificate2[] Chain, string? Error) Evaluate(X509Chain chain, X509Certificate2Collection? authorities)
    {
        var flags = chain.ChainStatus.Select(static status => status.Status);
        var length = authorities is null ? int.MaxValue : chain.ChainElements.TakeWhile(element => !IsAmong(authorities, element.Certificate)).Count() + 1;
        if (length <= chain.ChainElements.Count)
        {
            flags = chain.ChainElements.Take(length)
                .SelectMany(static element => element.ChainElementStatus.Select(static status => status.Status))
                .Where(static flag => flag is not (X509ChainStatusFlags.PartialChain or X509ChainStatusFlags.UntrustedRoot));
        }

        var error = chain.ChainElements.Count == 0 ? "it is malformed" : string.Join(", and ", flags.Select(Describe).Distinct());
        return error.Length > 0 ? ([], error) : ([.. chain.ChainElements.Take(length).Select(static element => element.Certificate)], null);
    }

    private static string Describe(X509ChainStatusFlags flag) => flag switch
    {
        X509ChainStatusFlags.PartialChain or X509ChainStatusFlags.UntrustedRoot or X509ChainStatusFlags.NotSignatureValid =>
            "the certificate is not signed by a trusted CA, or an intermediate certificate is missing",
        X509ChainStatusFlags.NotTimeValid => "the certificate or its CA has expired or is not yet valid",
        X509ChainStatusFlags.NotValidForUsage or X509ChainStatusFlags.InvalidBasicConstraints => "an issuer in the chain is not allowed to sign certificates",
        _ => $"the chain is invalid ({flag})",
    };

    // Compared byte by byte: .NET considers certificates with the same issuer and serial number equal, and anyone can copy those into their own.
    private static bool IsAmong(X509Certificate2Collection authorities, X509Certificate2 certificate) =>
        authorities.Any(authority => authority.RawDataMemory.Span.SequenceEqual(certificate.RawDataMemory.Span));
}
