using Google.Protobuf;
using Granary.Api.Calls;
using Granary.Api.Routing;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Keys;
using Granary.Protos;
using Grpc.Core;

namespace Granary.Api.Services;

/// <summary>
/// Serves one RangeStream call in chunks at one revision, sized by bytes. The first chunk is small, so that the first key-value arrives quickly.
/// Only the last chunk has the fields header, count and more.
/// </summary>
internal sealed class RangeStreaming(GrainRouter router, LocalMember member, ApiOptions options)
{
    private const int FirstChunkKeyValues = 10;

    public async Task Run(RangeRequest request, Caller caller, IResponseStream<RangeStreamResponse> target, CancellationToken cancellationToken)
    {
        if (request.CountOnly)
        {
            var counted = await Count(request, caller, cancellationToken);
            await Send(target, counted, counted.Header.Revision, cancellationToken);
            return;
        }

        var pinned = request.Clone();
        var from = request.Key;
        var left = request.Limit > 0 ? request.Limit : long.MaxValue;
        var keyValues = FirstChunkKeyValues;
        long sent = 0;
        long storeRevision = 0;
        while (true)
        {
            var chunk = await router.ReadChunk(pinned, caller, from, (int)Math.Min(keyValues, left), cancellationToken);
            if (storeRevision == 0)
            {
                storeRevision = chunk.StoreRevision;
                pinned.Revision = chunk.Revision;

                // Permissions are checked once: a change during the stream belongs to a later state.
                caller = Caller.Server;
            }

            var part = chunk.Part;
            sent += part.Kvs.Count;
            left -= part.Kvs.Count;
            if (chunk.IsLast || left == 0)
            {
                part.More = !chunk.IsLast;
                part.Count = chunk.IsLast ? sent : sent + await CountAfter(pinned, caller, part.Kvs[^1].Key, cancellationToken);
                await Send(target, part, storeRevision, cancellationToken);
                return;
            }

            from = KeyRange.Successor(part.Kvs[^1].Key);
            keyValues = NextChunkKeyValues(keyValues, part.CalculateSize());
            await target.Write(new RangeStreamResponse { RangeResponse = part }, flush: true, cancellationToken);
        }
    }

    private int NextChunkKeyValues(int keyValues, int bytes) =>
        bytes < options.MaxRequestBytes / 2 ? Math.Min(keyValues * 2, 1 << 20)
        : bytes > options.MaxRequestBytes * 2L ? Math.Max(keyValues / 2, 1)
        : keyValues;

    private ValueTask<RangeResponse> Count(RangeRequest request, Caller caller, CancellationToken cancellationToken) =>
        router.Read(request.Key, reader => reader.Range(request, caller, reservation: null, cancellationToken));

    private async Task<long> CountAfter(RangeRequest pinned, Caller caller, ByteString last, CancellationToken cancellationToken)
    {
        var rest = pinned.Clone();
        rest.Key = KeyRange.Successor(last);
        rest.CountOnly = true;
        return (await Count(rest, caller, cancellationToken)).Count;
    }

    private Task Send(IResponseStream<RangeStreamResponse> target, RangeResponse part, long revision, CancellationToken cancellationToken)
    {
        part.Header = member.Complete(new ResponseHeader { Revision = revision });
        return target.Write(new RangeStreamResponse { RangeResponse = part }, flush: true, cancellationToken);
    }
}
