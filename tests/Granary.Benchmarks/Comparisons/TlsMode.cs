namespace Granary.Benchmarks.Comparisons;

/// <summary>How the load of a <see cref="Case"/> connects.</summary>
internal enum TlsMode
{
    None,
    Mutual,

    /// <summary>etcd also gets <c>--listen-client-http-urls</c>, which changes the server that handles its gRPC calls.</summary>
    MutualWithSeparateHttp,
}
