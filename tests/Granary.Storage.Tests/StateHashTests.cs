using Google.Protobuf;
using Granary.Files;
using Granary.Model;
using Granary.Mvcc.Evaluation;
using Granary.Protos;
using Granary.Storage.Replicas;
using Granary.Storage.Stores.Memory;

namespace Granary.Storage.Tests;

public sealed class StateHashTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    // Members of two releases compare their hashes.
    [Fact]
    public void The_hash_is_that_of_the_key_values_as_protobuf_encodes_them()
    {
        using var replica = new Replica(new MemoryStore());
        var log = new AppliedLog(replica);
        foreach (var (i, size) in ((int[])[0, 1, 110, 127, 128, 16_384, 3 << 20, 5, 0]).Index())
        {
            var put = new PutRequest { Key = ByteString.CopyFromUtf8($"key {i % 7}"), Value = ByteString.CopyFrom(new byte[size]) };
            log.Write(new TxnRequest { Success = { new RequestOp { RequestPut = put } } }, Cancellation);
        }

        using var view = replica.View();
        for (var revision = 1; revision <= view.Revision; revision++)
        {
            var all = new RangeRequest { Key = ByteString.CopyFrom(0), RangeEnd = ByteString.CopyFrom(0), Revision = revision };
            var expected = RangeEvaluation.Run(all, view, Cancellation).Kvs
                .Aggregate(Crc32C.Compute("key"u8), static (hash, keyValue) => Crc32C.Continue(hash, keyValue.ToByteArray()));
            Assert.Equal(expected, StateHash.Of(view, revision, Cancellation));
        }
    }
}
