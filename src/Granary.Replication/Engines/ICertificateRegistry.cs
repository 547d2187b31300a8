namespace Granary.Replication.Engines;

/// <summary>The members' self-signed certificates. Each method makes one attempt, and throws as <see cref="IMemberRegistry.List"/> does.</summary>
public interface ICertificateRegistry
{
    /// <summary>Publishes the hexadecimal SHA-256 hash of a member's certificate.</summary>
    Task RegisterCertificate(string name, string sha256);

    /// <summary>Returns the hashes of the members' certificates.</summary>
    Task<IReadOnlySet<string>> ListCertificates();
}
