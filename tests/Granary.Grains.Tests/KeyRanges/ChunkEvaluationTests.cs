using Google.Protobuf;
using Granary.Grains.KeyRanges.Reads;
using Granary.Protos;

namespace Granary.Grains.Tests.KeyRanges;

/// <summary>Chunks of a range that is streamed.</summary>
public sealed class ChunkEvaluationTests
{
    [Fact]
    public void A_chunk_ends_at_its_size_limit_whatever_its_count_limit()
    {
        using var store = new ReplicatedModel();
        for (var i = 0; i < 5; i++)
        {
            store.Write(new PutRequest { Key = ByteString.CopyFromUtf8($"k{i}"), Value = ByteString.CopyFrom(new byte[700_000]) });
        }

        var request = new RangeRequest { Key = ByteString.CopyFrom(0), RangeEnd = ByteString.CopyFrom(0) };
        using var view = store.Replica.View();
        using var evaluation = new ChunkEvaluation(view, request, request.Key, maxKeyValues: 1000);
        Assert.True(evaluation.Step(100));
        var chunk = evaluation.Chunk();
        Assert.Equal((2, false), (chunk.Part.Kvs.Count, chunk.IsLast));

        using var rest = new ChunkEvaluation(view, request, ByteString.CopyFromUtf8("k4"), maxKeyValues: 1000);
        Assert.True(rest.Step(100));
        Assert.Equal((1, true), (rest.Chunk().Part.Kvs.Count, rest.Chunk().IsLast));
    }
}
