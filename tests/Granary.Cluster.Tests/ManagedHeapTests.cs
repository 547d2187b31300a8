using System.Net.Sockets;

namespace Granary.Cluster.Tests;

/// <summary>The server's process begins with room for requests in flight, and is otherwise what was started.</summary>
[Trait(Tier.Name, Tier.Native)]
public sealed class ManagedHeapTests
{
    private const string Setting = "DOTNET_GCgen0size";

    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(null, "1000000")]
    [InlineData("2000000", "2000000")]
    public async Task It_is_the_same_process_with_the_same_arguments(string? given, string expected)
    {
        await using var server = Server.NotStarted(Product.Granary, "--engine=memory", "--initial-cluster-token= ä ");
        if (given is not null)
        {
            server.Variables[Setting] = given;
        }

        await server.StartAgain(Stop);
        Assert.Single(Strings("environ"), $"{Setting}={expected}");
        var arguments = Strings("cmdline");
        Assert.Equal([GranaryProgram.UnderTest, "serve"], arguments[..2]);
        Assert.Contains("--initial-cluster-token= ä ", arguments);
        Assert.Equal("granary\n", File.ReadAllText($"/proc/{server.ProcessId}/comm"));

        // Tools that look into the process find it.
        using var tool = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        await tool.ConnectAsync(new UnixDomainSocketEndPoint(Directory.GetFiles(Path.GetTempPath(), $"dotnet-diagnostic-{server.ProcessId}-*-socket").MaxBy(File.GetLastWriteTimeUtc)!), Stop);

        string[] Strings(string file) => File.ReadAllText($"/proc/{server.ProcessId}/{file}").Split('\0');
    }
}
