namespace Granary.TestSupport;

/// <summary>The commits of the releases that tests run side by side with this build.</summary>
public static class Releases
{
    /// <summary>0.1.0-alpha.0.382, with store format 5.</summary>
    public const string BeforeClusterVersions = "24c8dc8";

    /// <summary>0.1.0-alpha.0.565, without write origins, lease checkpoints, blob files and identity providers.</summary>
    public const string BeforeVersion3 = "f94ac1f";

    /// <summary>0.1.0-alpha.0.776, without named stores.</summary>
    public const string BeforeVersion4 = "ffbdc07";

    /// <summary>0.2.0-alpha.0.973, whose named stores have no zones, repair, CAs or rates.</summary>
    public const string BeforeVersion5 = "3d3639c";

    /// <summary>0.2.0-alpha.0.1561.</summary>
    public const string Last = "b5d7ca0";

    /// <summary>Returns the server of a release. The first call builds it.</summary>
    public static Task<string> Program(string commit, CancellationToken cancellationToken)
    {
        Needs.Use(Need.GitHistory);
        return Tool.Build("tools/get-release", cancellationToken, commit);
    }

    /// <summary>Returns the test shop on the libraries of a release. The first call builds it.</summary>
    public static Task<string> Shop(string commit, CancellationToken cancellationToken)
    {
        Needs.Use(Need.GitHistory);
        return Tool.Build("tools/get-release", cancellationToken, commit, "Shop");
    }

    /// <summary>Returns the test bank on the libraries of a release. The first call builds it.</summary>
    public static Task<string> Bank(string commit, CancellationToken cancellationToken)
    {
        Needs.Use(Need.GitHistory);
        return Tool.Build("tools/get-release", cancellationToken, commit, "Bank");
    }
}
