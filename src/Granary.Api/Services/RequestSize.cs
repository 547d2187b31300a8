using Google.Protobuf;
using Granary.Hosting.Configuration;
using Granary.Mvcc.Errors;

namespace Granary.Api.Services;

/// <summary>
/// The size limit for write requests. etcd measures a request as it is stored in its log, which is slightly larger than on the wire.
/// </summary>
internal sealed class RequestSize(ServerOptions options)
{
    // Field and length of the request in etcd's record, and the record's own header with its id.
    private const int RecordOverheadBytes = 18;

    /// <summary>
    /// The transport's message limit. It has headroom, so that an oversized request can be received and rejected with the proper error.
    /// </summary>
    public static int MaxMessageBytes(ServerOptions options) => options.MaxRequestBytes + (512 << 10);

    /// <exception cref="EtcdException">It is too large.</exception>
    public void Check(IMessage request) =>
        EtcdException.ThrowIf(request.CalculateSize() + RecordOverheadBytes > options.MaxRequestBytes ? EtcdError.RequestTooLarge : null);
}
