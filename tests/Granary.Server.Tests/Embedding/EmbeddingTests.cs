using System.Runtime.Versioning;
using Granary.TestSupport;

namespace Granary.Server.Tests.Embedding;

/// <summary>A server inside an application keeps its own files private without changing the application's process.</summary>
[Needs(Need.Linux)]
public sealed class EmbeddingTests
{
    [Fact]
    [UnsupportedOSPlatform("windows")]
    public async Task The_umask_is_unchanged_and_the_data_is_private()
    {
        var home = Directory.CreateTempSubdirectory("granary-embedded-").FullName;
        var (data, address) = (Path.Combine(home, "data"), $"http://127.0.0.1:{LoopbackPorts.Take()}");
        var settings = new Dictionary<string, string> { ["data-dir"] = data, ["listen-client-urls"] = $"unix://{home}/socket", ["advertise-client-urls"] = address, ["log-level"] = "error" };
        await using (await GranaryHost.StartAsync(settings, TestContext.Current.CancellationToken))
        {
            Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode($"{home}/socket"));
        }

        // Another test may have started a server in this process already, so the umask is compared with that of the parent.
        var parent = Status("self", "PPid");
        Assert.Equal(Status(parent, "Umask"), Status("self", "Umask"));
        const UnixFileMode Owner = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;
        Assert.DoesNotContain(Directory.GetFileSystemEntries(data, "*", SearchOption.AllDirectories).Append(data), static path => (File.GetUnixFileMode(path) & ~Owner) != 0);
        Directory.Delete(home, recursive: true);

        static string Status(string process, string field) =>
            File.ReadLines($"/proc/{process}/status").Single(line => line.StartsWith($"{field}:", StringComparison.Ordinal))[(field.Length + 1)..].Trim();
    }
}
