using System.Text;
using Granary.Streams.Reading;
using Granary.Streams.Subscribers;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Serialization;
using Orleans.Storage;
using Orleans.Streams;

namespace Granary.Streams.Tests;

/// <summary>Stored state and other silos may know the types of Granary.Streams.Client under another assembly.</summary>
public sealed class ClientAssemblyTests : SiloTest
{
    private const string ClientAssembly = "Granary.Streams.Client";

    private IServiceProvider Services => Cluster.Silos[0].ServiceProvider;

    [Theory]
    [InlineData("Granary.Streams")]
    [InlineData(ClientAssembly)]
    public async Task Grain_state_in_JSON_may_name_either_assembly(string assembly)
    {
        await Start();
        var serializer = Services.GetRequiredService<IGrainStorageSerializer>();
        foreach (var state in States())
        {
            var stored = serializer.Serialize(state).ToString();
            Assert.Contains(ClientAssembly, stored, StringComparison.Ordinal);
            var renamed = stored.Replace(ClientAssembly, assembly, StringComparison.Ordinal);
            Assert.Equal(state, serializer.Deserialize<object>(new BinaryData(renamed)));
        }
    }

    [Fact]
    public async Task No_message_names_the_assembly()
    {
        await Start();
        var serializer = Services.GetRequiredService<Serializer>();
        var commit = new Commit(2, [], null);
        var batch = new StreamBatch(new ItemPosition(2), [new StreamItem(2, new ItemPosition(3), commit)]);
        foreach (var message in States().Concat([batch, batch.Items, new RevisionCompactedException(1, 2)]))
        {
            var sent = Encoding.Latin1.GetString(serializer.SerializeToArray(message));
            Assert.DoesNotContain(ClientAssembly, sent, StringComparison.Ordinal);
        }
    }

    private object[] States()
    {
        var stream = new KeyStream(Services.GetRequiredService<KeyStreamProvider>(), CommitStream.OfPrefix("a/"));
        var handle = new KeyStreamHandle(stream, Guid.NewGuid(), "grain");
        return [handle, new RevisionToken(7), new List<StreamSubscriptionHandle<Commit>> { handle }, new RevisionToken[] { new(7) }];
    }
}
