namespace Granary.TestSupport;

/// <summary>
/// The product under test: Granary, or a second etcd if GRANARY_TEST_SUBJECT=etcd. Every comparison must also hold between two etcds, which
/// validates the tests themselves.
/// </summary>
public static class Subject
{
    public static Product Product { get; } = Environment.GetEnvironmentVariable("GRANARY_TEST_SUBJECT") switch
    {
        null or "" or "granary" => Product.Granary,
        "etcd" => Product.Etcd,
        var other => throw new InvalidOperationException($"GRANARY_TEST_SUBJECT is '{other}': it can be 'granary' or 'etcd'."),
    };

    public static bool IsGranary => Product == Product.Granary;

    /// <summary>Whether each Granary is a Raft server of one member, whose endpoint is the port of a named store.</summary>
    public static bool IsNamedStore { get; } = Environment.GetEnvironmentVariable("GRANARY_TEST_STORE") switch
    {
        null or "" or "default" => false,
        "named" => IsGranary,
        var other => throw new InvalidOperationException($"GRANARY_TEST_STORE is '{other}': it can be 'default' or 'named'."),
    };

    public static Task<Server> Start(CancellationToken cancellationToken, params string[] flags) =>
        Server.Start(Product, cancellationToken, flags);
}
