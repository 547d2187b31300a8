using System.Security.Cryptography;
using Google.Protobuf;
using Granary.Api.Pipeline;
using Granary.Protos;
using Granary.Settings;
using Granary.Storage.Copies;
using Granary.TestSupport;
using Microsoft.Extensions.DependencyInjection;

namespace Granary.Server.Tests.Lifecycle;

/// <summary>A running server whose store is replaced, as when a member loads a snapshot.</summary>
public sealed class ReplacedStoreTests
{
    private const long QuotaBytes = 20 << 20;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task The_replaced_copy_is_reclaimed_and_does_not_count_toward_the_quota()
    {
        await using var server = await InProcessServer.Start(
            Cancellation, static options => options with { Engine = Engine.Embedded, QuotaBackendBytes = QuotaBytes });
        for (var i = 0; i < 12; i++)
        {
            var value = ByteString.CopyFrom(RandomNumberGenerator.GetBytes(1 << 20));
            await server.Kv.PutAsync(
                new PutRequest { Key = ByteString.CopyFromUtf8($"k{i}"), Value = value }, cancellationToken: Cancellation);
        }

        var replica = server.Replica;
        replica.Flush();
        replica.Refresh();
        replica.Replace(store =>
        {
            using var old = replica.View();
            ReplicaCopy.Fill(store, ReplicaCopy.Chunks(old.Snapshot));
            Assert.True(store.SizeBytes > QuotaBytes);
            Assert.True(Admits(1));
        });

        await Eventually.Holds(
            "the quota applies again", () => Task.FromResult(!Admits(QuotaBytes / 2)), TimeSpan.FromSeconds(60), Cancellation);
        Assert.True(Admits(1));

        // A new instance measures the store immediately.
        bool Admits(long bytes) => ActivatorUtilities.CreateInstance<Quota>(server.Services).TryAdmit(bytes);
    }
}
