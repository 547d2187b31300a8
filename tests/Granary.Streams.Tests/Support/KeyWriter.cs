using Granary.Protos;
using Granary.Streams.Reading;
using Granary.Streams.Registry;

namespace Granary.Streams.Tests.Support;

/// <summary>A test's access to the store of its silos. Each call returns when the store has executed it.</summary>
internal abstract class KeyWriter
{
    public long Revision => Execute(new TxnRequest { Success = { Operations.Get(Operations.Only("k")) } }).Header.Revision;

    /// <summary>Puts keys in one commit, and returns its revision.</summary>
    public long Put(params IEnumerable<string> keys) => Put([], keys);

    public long Put(byte[] value, params IEnumerable<string> keys) =>
        Execute(new TxnRequest { Success = { keys.Select(key => Operations.Put(Operations.Only(key), value)) } }).Header.Revision;

    public long Delete(string prefix)
    {
        var request = new DeleteRangeRequest { Key = Bytes(prefix), RangeEnd = ReservedKeys.Under(prefix).End };
        return Execute(new TxnRequest { Success = { new RequestOp { RequestDeleteRange = request } } }).Header.Revision;
    }

    public IList<KeyValue> Read(string prefix) =>
        Execute(new TxnRequest { Success = { Operations.Get(ReservedKeys.Under(prefix)) } }).Responses[0].ResponseRange.Kvs;

    public abstract long Compact(long revision);

    public abstract TxnResponse Execute(TxnRequest request);
}
