using System.Security.Cryptography;
using Google.Protobuf;
using Grpc.Core;

namespace Granary.Durability.Tests;

/// <summary>A store whose background work has failed can no longer be written, and the server says so.</summary>
public sealed class FailedStoreTests
{
    private const int CannotWrite = 74;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    public async Task A_defragmentation_that_meets_a_damaged_file_fails_and_the_server_exits()
    {
        await using var server = await Server.Start(Product.Granary, Cancellation, "--engine=embedded");
        var maintenance = new Maintenance.MaintenanceClient(server.Channel);
        for (var i = 0; i < 8; i++)
        {
            var value = ByteString.CopyFrom(RandomNumberGenerator.GetBytes(1 << 20));
            var put = new PutRequest { Key = ByteString.CopyFromUtf8($"k{i}"), Value = value };
            await new KV.KVClient(server.Channel).PutAsync(put, cancellationToken: Cancellation);
        }

        await maintenance.DefragmentAsync(new DefragmentRequest(), cancellationToken: Cancellation);
        var files = new DirectoryInfo(Path.Combine(server.DataDirectory, "store")).GetFiles("*.sst");
        await using (var largest = files.MaxBy(static file => file.Length)!.Open(FileMode.Open, FileAccess.Write, FileShare.ReadWrite))
        {
            largest.Position = largest.Length / 3;
            largest.Write(new byte[64]);
        }

        var failure = await Assert.ThrowsAsync<RpcException>(
            async () => await maintenance.DefragmentAsync(new DefragmentRequest(), cancellationToken: Cancellation));

        Assert.Contains("Corruption", failure.Status.Detail, StringComparison.Ordinal);
        Assert.Equal(CannotWrite, await server.Ended("its store failed", Cancellation));
        Assert.Contains("granary check", server.Log, StringComparison.Ordinal);
    }
}
