using Google.Protobuf;
using Granary.Protos;
using Orleans.Core.Internal;

namespace Granary.Server.Tests.KeyRanges;

/// <summary>Writers wake the activation of a range's grain directly. When Orleans deactivates it, the next activation takes over.</summary>
public sealed class RangeActivationTests
{
    private static readonly ByteString Key = ByteString.CopyFromUtf8("key");

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Each_write_is_made_once_while_the_grain_is_deactivated_again_and_again()
    {
        const int Rounds = 100;
        const int Writers = 8;
        await using var server = await InProcessServer.Start(Cancellation);
        var grain = server.Writer().AsReference<IGrainManagementExtension>();
        for (var round = 0; round < Rounds; round++)
        {
            // Some puts arrive before the deactivation, some during it, and the last one after it.
            var puts = Enumerable.Range(1, Writers - 1).Select(_ => Put()).ToList();
            await grain.DeactivateOnIdle(Cancellation);
            await Task.WhenAll([.. puts, Put()]).WaitAsync(Generous, Cancellation);
        }

        var read = await server.Kv.RangeAsync(new RangeRequest { Key = Key }, cancellationToken: Cancellation);
        Assert.Equal(Rounds * Writers, read.Kvs[0].Version);

        Task Put() => server.Kv.PutAsync(new PutRequest { Key = Key }, cancellationToken: Cancellation).ResponseAsync;
    }
}
