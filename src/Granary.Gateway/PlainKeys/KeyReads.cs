using System.Buffers.Text;
using System.Globalization;
using System.Text.Unicode;
using Google.Protobuf;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Keys;
using Granary.Protos;
using Granary.Storage.Replicas;

namespace Granary.Gateway.PlainKeys;

/// <summary>Serves GET under /kv/: a value, a page of a prefix, or a watch.</summary>
internal sealed class KeyReads(HttpContext http, KeyRequest request, KeyCalls calls)
{
    private const int DefaultPageKeys = 100;
    private const int MaxPageKeys = 1000;

    // JSON can take six bytes for each byte of a value, and is built in memory.
    private const int PageBytes = 1 << 20;

    public async Task Get(bool reusesRevisions)
    {
        request.Allow("rev", "prefix", "watch");
        var conditions = new Preconditions(http.Request.Headers, isWrite: false);
        var response = await calls.Unary<RangeResponse>("KV/Range", new RangeRequest { Key = request.Key, Revision = request.Number("rev") ?? 0 });
        KeyResponses.SetRevision(http.Response, response.Header);
        if (response.Kvs is not [var found])
        {
            await KeyResponses.WriteError(http, KeyErrors.NotFound);
            return;
        }

        var tag = EntityTag.Of(found);
        KeyResponses.SetTag(http.Response, tag);
        if (conditions.FailsMatch(tag))
        {
            await KeyResponses.WriteError(http, KeyErrors.PreconditionFailed);
        }
        else if (conditions.FailsNoneMatch(tag, reusesRevisions))
        {
            http.Response.StatusCode = StatusCodes.Status304NotModified;
        }
        else
        {
            await KeyResponses.Write(http, found.Value.Memory, Utf8.IsValid(found.Value.Span) ? PlainText.Type : "application/octet-stream");
        }
    }

    public async Task List()
    {
        request.Allow("prefix", "rev", "limit", "cursor", "watch");
        var (keys, limit, pinned) = (KeyRange.OfPrefix(request.Key), request.Number("limit", MaxPageKeys) ?? DefaultPageKeys, request.Number("rev"));
        var page = await calls.Unary<RangeResponse>("KV/Range", new RangeRequest { Key = request.Cursor() ?? keys.Start, RangeEnd = keys.End, Limit = limit, Revision = pinned ?? 0 });
        var revision = pinned ?? page.Header.Revision;
        KeyResponses.SetRevision(http.Response, page.Header);
        var body = KeyResponses.Json(writer =>
        {
            writer.WriteStartObject();
            writer.WriteNumber("revision", revision);
            writer.WriteStartArray("items");
            var count = 0;
            while (count < page.Kvs.Count && writer.BytesCommitted + writer.BytesPending < PageBytes)
            {
                KeyResponses.WriteKeyValue(writer, page.Kvs[count++]);
            }

            writer.WriteEndArray();
            if (page.More || count < page.Kvs.Count)
            {
                // Every page is read at the first page's revision, so the pages together are one state.
                var cursor = Base64Url.EncodeToString(KeyRange.Successor(page.Kvs[count - 1].Key).Span);
                writer.WriteString("next", FormattableString.Invariant($"{KeyRequest.PathOf(request.Key)}?prefix&limit={limit}&rev={revision}&cursor={cursor}"));
            }

            writer.WriteEndObject();
        });
        await KeyResponses.Write(http, body, GatewayErrors.JsonType);
    }

    public Task Watch(Replica replica)
    {
        request.Allow("watch", "prefix", "rev");
        var keys = request.Flag("prefix") ? KeyRange.OfPrefix(request.Key) : new KeyRange(request.Key, ByteString.Empty);
        EtcdException.ThrowIf(keys.Start.IsEmpty ? EtcdError.EmptyKey : null);

        // A browser reconnects with the same URL, so the header takes precedence.
        var start = http.Request.Headers["Last-Event-ID"].ToString() is not { Length: > 0 } last ? request.Number("rev") ?? 0
            : long.TryParse(last, NumberStyles.None, CultureInfo.InvariantCulture, out var seen) && seen < long.MaxValue ? seen + 1
            : throw KeyRequest.Invalid("Last-Event-ID must be the ID of an event, which is a revision");
        return calls.Watch(new EventStream(http, new WatchCreateRequest { Key = keys.Start, RangeEnd = keys.End, StartRevision = start }, replica));
    }
}
