namespace Granary.Cluster.Tests;

/// <summary>Shifts the wall clock of a server, by libfaketime. Its monotonic clock is unaffected.</summary>
internal static class FakeClock
{
    /// <summary>Sets an offset such as "-1h". The first call takes effect at the next start, and later ones within a second.</summary>
    public static async Task Set(Server server, string offset, CancellationToken cancellationToken)
    {
        // The file is replaced atomically, because it may be read at any moment.
        var file = Path.Combine(server.Home, "clock");
        await File.WriteAllTextAsync(file + ".new", offset, cancellationToken);
        File.Move(file + ".new", file, overwrite: true);
        server.Variables["LD_PRELOAD"] = Needs.Use(Need.Faketime);
        server.Variables["FAKETIME_TIMESTAMP_FILE"] = file;
        server.Variables["FAKETIME_CACHE_DURATION"] = "1";
        server.Variables["FAKETIME_DONT_FAKE_MONOTONIC"] = "1";

        // This libfaketime workaround is for other kinds of programs, and makes .NET's waits return immediately.
        server.Variables["FAKETIME_FORCE_MONOTONIC_FIX"] = "0";
    }

    /// <summary>A server's wall-clock time, as reported over HTTP.</summary>
    public static async Task<DateTimeOffset> Read(Server server)
    {
        using var http = new HttpClient();
        using var response = await http.GetAsync(new Uri($"{server.Address}/health"), TestContext.Current.CancellationToken);
        return response.Headers.Date!.Value;
    }
}
