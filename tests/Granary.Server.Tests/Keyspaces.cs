using Google.Protobuf;
using Granary.Protos;

namespace Granary.Server.Tests;

/// <summary>Fills prefixes with keys.</summary>
internal static class Keyspaces
{
    /// <summary>Puts the keys PREFIX000000 and following.</summary>
    public static async Task Fill(KV.KVClient kv, string prefix, int count, int valueBytes = 10, long lease = 0)
    {
        var value = ByteString.CopyFrom(new byte[valueBytes]);
        foreach (var chunk in Enumerable.Range(0, count).Chunk(128))
        {
            var puts = chunk.Select(i => new RequestOp { RequestPut = new PutRequest { Key = ByteString.CopyFromUtf8($"{prefix}{i:D6}"), Value = value, Lease = lease } });
            await kv.TxnAsync(new TxnRequest { Success = { puts } }, cancellationToken: TestContext.Current.CancellationToken);
        }
    }
}
