namespace Granary.Api;

/// <summary>The version of Granary, and the version of etcd that it reports.</summary>
internal static class ProductVersion
{
    /// <summary>The etcd version that is reported to clients, which parse it to detect features.</summary>
    public const string Etcd = "3.6.14";

    /// <summary>The version that all members can work at, numbers only.</summary>
    public const string EtcdCluster = "3.6.0";

    public const string EtcdStorage = "3.6.0";

    /// <summary>A Status call with this metadata key receives Granary's version under the same key in its trailers.</summary>
    public const string MetadataKey = "granary-version";

    /// <summary>The trailer with the cluster version, in the response to such a call.</summary>
    public const string ClusterMetadataKey = "granary-cluster-version";

    /// <summary>The trailer of a member that holds an upgrade, with the cluster version that it supports.</summary>
    public const string HoldMetadataKey = "granary-upgrade-hold";

    public static string Granary { get; } = ReadEmbedded();

    private static string ReadEmbedded()
    {
        using var reader = new StreamReader(typeof(ProductVersion).Assembly.GetManifestResourceStream("version.txt")!);
        return reader.ReadToEnd().Trim();
    }
}
