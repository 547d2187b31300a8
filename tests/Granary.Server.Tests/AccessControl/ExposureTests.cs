using Granary.Protos;
using Granary.TestSupport;

namespace Granary.Server.Tests.AccessControl;

/// <summary>The parts of a server that are reachable from outside its process.</summary>
public sealed class ExposureTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    [Needs(Need.Linux)]
    public async Task A_single_server_opens_only_client_ports()
    {
        await using var server = await TestSupport.Server.Start(Product.Granary, Cancellation);
        var ports = ProcessSockets.ListeningPorts(server.ProcessId);
        Assert.Equal([int.Parse(server.Endpoint.Split(':')[1], System.Globalization.CultureInfo.InvariantCulture)], ports);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    public async Task Only_the_owner_can_access_the_data_directory()
    {
        if (OperatingSystem.IsWindows())
        {
            return;
        }

        await using var server = await TestSupport.Server.Start(Product.Granary, Cancellation);
        await new KV.KVClient(server.Channel)
            .PutAsync(new PutRequest { Key = Google.Protobuf.ByteString.CopyFromUtf8("a") }, cancellationToken: Cancellation);
        await server.Stop(Cancellation);
        var files = Directory.EnumerateFileSystemEntries(server.DataDirectory, "*", SearchOption.AllDirectories).Append(server.DataDirectory).ToList();
        Assert.True(files.Count > 5, string.Join('\n', files));
        foreach (var file in files)
        {
            const UnixFileMode Owners = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;
            Assert.True((File.GetUnixFileMode(file) & ~Owners) == 0, $"others may use {file}");
        }
    }
}
