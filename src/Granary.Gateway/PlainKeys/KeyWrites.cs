using System.Buffers;
using Google.Protobuf;
using Granary.Mvcc.Errors;
using Granary.Protos;
using Grpc.Core;

namespace Granary.Gateway.PlainKeys;

/// <summary>Serves PUT and DELETE under /kv/. A write with a precondition is a txn.</summary>
internal sealed class KeyWrites(HttpContext http, KeyRequest request, KeyCalls calls)
{
    private readonly Preconditions _conditions = new(http.Request.Headers, isWrite: true);
    private bool _hasCalled;

    public async Task Put(int maxBytes)
    {
        request.Allow("ttl");
        var ttl = request.Number("ttl");
        var put = new PutRequest { Key = request.Key, Value = await ReadBody(maxBytes) };
        var compares = await Compares();
        put.Lease = ttl is null ? 0 : (await Call<LeaseGrantResponse>("Lease/LeaseGrant", new LeaseGrantRequest { TTL = ttl.Value })).ID;
        try
        {
            var header = compares.Count == 0
                ? (await Call<PutResponse>("KV/Put", put)).Header
                : (await WriteIf(compares, new RequestOp { RequestPut = put })).Header;
            KeyResponses.SetRevision(http.Response, header);
            KeyResponses.SetTag(http.Response, EntityTag.Of(header.Revision, put.Value));
            http.Response.StatusCode = _conditions.IsCreateOnly ? StatusCodes.Status201Created : StatusCodes.Status204NoContent;
        }
        catch (EtcdException exception) when (put.Lease != 0 && IsRejection(exception.Error))
        {
            // If this fails, the lease expires.
            Task revocation = Call<LeaseRevokeResponse>("Lease/LeaseRevoke", new LeaseRevokeRequest { ID = put.Lease });
            await revocation.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            throw;
        }
    }

    public async Task Delete()
    {
        request.Allow();
        var (deletion, compares) = (new DeleteRangeRequest { Key = request.Key }, await Compares());
        var txn = compares.Count == 0 ? null : await WriteIf(compares, new RequestOp { RequestDeleteRange = deletion });
        var response = txn?.Responses[0].ResponseDeleteRange ?? await Call<DeleteRangeResponse>("KV/DeleteRange", deletion);
        KeyResponses.SetRevision(http.Response, txn?.Header ?? response.Header);
        EtcdException.ThrowIf(response.Deleted == 0 ? KeyErrors.NotFound : null);
        http.Response.StatusCode = StatusCodes.Status204NoContent;
    }

    // After any other failure the key may have been written, and revoking its lease would delete it.
    private static bool IsRejection(EtcdError error) =>
        error == KeyErrors.PreconditionFailed || error.Code is StatusCode.InvalidArgument or StatusCode.PermissionDenied or StatusCode.ResourceExhausted;

    // Only the first call of a request counts against the user's rate.
    private Task<T> Call<T>(string method, IMessage message)
        where T : IMessage
    {
        var isFirst = !_hasCalled;
        _hasCalled = true;
        return calls.Unary<T>(method, message, isCounted: isFirst);
    }

    private async Task<List<Compare>> Compares()
    {
        var read = _conditions.HasHash ? await Call<RangeResponse>("KV/Range", new RangeRequest { Key = request.Key }) : null;
        return _conditions.ComparesFor(request.Key, read?.Kvs is [var found] ? EntityTag.Of(found) : null);
    }

    private async Task<TxnResponse> WriteIf(List<Compare> compares, RequestOp write)
    {
        var current = new RequestOp { RequestRange = new RangeRequest { Key = request.Key } };
        var txn = new TxnRequest { Compare = { compares }, Success = { write }, Failure = { current } };
        var response = await Call<TxnResponse>("KV/Txn", txn);
        if (response.Succeeded)
        {
            return response;
        }

        if (response.Responses[0].ResponseRange.Kvs is [var found])
        {
            KeyResponses.SetTag(http.Response, EntityTag.Of(found));
        }

        throw new EtcdException(KeyErrors.PreconditionFailed);
    }

    private async Task<ByteString> ReadBody(int maxBytes)
    {
        EtcdException.ThrowIf(request.Key.IsEmpty ? EtcdError.EmptyKey : http.Request.ContentLength > maxBytes ? EtcdError.RequestTooLarge : null);
        if (http.Request.Headers.ContentRange.Count > 0 || http.Request.Headers.ContentEncoding.ToString() is not ("" or "identity"))
        {
            throw KeyRequest.Invalid("the body is stored as it is, so Content-Range and Content-Encoding are not supported");
        }

        GatewayEndpoint.LimitBodyTime(http);
        var (value, body) = (new ArrayBufferWriter<byte>(), http.Request.Body);
        while (await body.ReadAsync(value.GetMemory(), http.RequestAborted) is > 0 and var read)
        {
            value.Advance(read);
            EtcdException.ThrowIf(value.WrittenCount > maxBytes ? EtcdError.RequestTooLarge : null);
        }

        return ByteString.CopyFrom(value.WrittenSpan);
    }
}
