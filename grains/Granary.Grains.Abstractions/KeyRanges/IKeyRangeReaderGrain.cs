using Google.Protobuf;
using Granary.Mvcc.Auth;
using Granary.Protos;

namespace Granary.Grains.KeyRanges;

/// <summary>Reads from this silo's replica; any number of activations, each always local. Its key is the range's id.</summary>
[Alias("Granary.IKeyRangeReaderGrain")]
public interface IKeyRangeReaderGrain : IGrainWithIntegerKey
{
    /// <summary>Evaluates a range on one state.</summary>
    /// <exception cref="Mvcc.Errors.RetryException">The response is large, and the budget has no memory for it.</exception>
    /// <param name="request">The request, already validated.</param>
    /// <param name="caller">The caller, who must be allowed to read the whole range.</param>
    /// <param name="reservation">The reservation for a response that may be large. Without one, the response's size is not checked.</param>
    /// <param name="cancellationToken">Cancels the scan.</param>
    [Alias("Range")]
    ValueTask<RangeResponse> Range(
        RangeRequest request, [Immutable] Caller caller, ResponseReservation? reservation, CancellationToken cancellationToken);

    /// <summary>Returns the next key-values of a range in key order, at the request's revision.</summary>
    /// <param name="request">Key, end, revision and keys_only are used.</param>
    /// <param name="caller">The caller, who must be allowed to read the whole range. This is checked on each call.</param>
    /// <param name="from">The first key to scan, which must be inside the range.</param>
    /// <param name="maxKeyValues">The maximum number of key-values.</param>
    /// <param name="cancellationToken">Cancels the scan.</param>
    [Alias("ReadChunk")]
    ValueTask<RangeChunk> ReadChunk(RangeRequest request, [Immutable] Caller caller, ByteString from, int maxKeyValues, CancellationToken cancellationToken);

    /// <summary>
    /// Evaluates a txn that contains only range operations, on one state. The response and the reservation work as in <see cref="Range"/>.
    /// </summary>
    [Alias("Txn")]
    ValueTask<TxnResponse> Txn(
        TxnRequest request, [Immutable] Caller caller, ResponseReservation? reservation, CancellationToken cancellationToken);

    /// <summary>Returns the keys attached to a lease, in key order. The response and the reservation work as in <see cref="Range"/>.</summary>
    [Alias("AttachedKeys")]
    ValueTask<IReadOnlyList<ByteString>> AttachedKeys(
        long lease, [Immutable] Caller caller, ResponseReservation? reservation, CancellationToken cancellationToken);
}
