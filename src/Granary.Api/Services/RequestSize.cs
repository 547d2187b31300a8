using Google.Protobuf;
using Granary.Mvcc.Errors;

namespace Granary.Api.Services;

/// <summary>
/// The size limit for write requests. etcd measures a request as it is stored in its log, which is slightly larger than on the wire.
/// </summary>
internal sealed class RequestSize(ApiOptions options)
{
    // Field and length of the request in etcd's record, and the record's own header with its id.
    private const int RecordOverheadBytes = 18;

    /// <exception cref="EtcdException">The request is too large.</exception>
    public void Check(IMessage request) =>
        EtcdException.ThrowIf(request.CalculateSize() + RecordOverheadBytes > options.MaxRequestBytes ? EtcdError.RequestTooLarge : null);
}
