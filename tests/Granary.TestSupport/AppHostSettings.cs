namespace Granary.TestSupport;

/// <summary>The arguments of every Aspire app host in the tests.</summary>
public static class AppHostSettings
{
    /// <summary>Keeps an app host on loopback, on ports of its own, without usage telemetry or a check for updates.</summary>
    public static string[] Isolated() =>
    [
        "--ASPIRE_VERSION_CHECK_DISABLED=true",
        "--ASPIRE_DASHBOARD_TELEMETRY_OPTOUT=true",
        "--ASPIRE_ALLOW_UNSECURED_TRANSPORT=true",
        $"--ASPNETCORE_URLS={FreeUrl()}",
        $"--ASPIRE_DASHBOARD_OTLP_ENDPOINT_URL={FreeUrl()}",
        $"--ASPIRE_RESOURCE_SERVICE_ENDPOINT_URL={FreeUrl()}",
    ];

    private static string FreeUrl() => $"http://127.0.0.1:{LoopbackPorts.Take()}";
}
