using System.Globalization;
using System.Text.Json;
using Google.Protobuf;
using Granary.Api;
using Granary.Api.Calls;
using Granary.Api.Identity;
using Granary.Api.Pipeline;
using Granary.Api.Routing;
using Granary.Gateway;
using Granary.Gateway.Json;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Evaluation;
using Granary.Mvcc.Keys;
using Granary.Protos;
using Grpc.Core;

namespace Granary.WebConsole;

/// <summary>
/// Lists the direct children of a prefix for the console's tree: keys, and folders of keys that continue after a separator. It skips the content of folders and
/// counts nothing. A gateway response always includes the key count, which is slow if it is not cached.
/// </summary>
internal sealed class ChildrenEndpoint(GrainRouter router, ReadBarrier barrier, Callers callers, ConsoleCalls calls, ApiOptions options)
{
    /// <summary>The path under /console/.</summary>
    public const string Path = "children";

    public const string FullPath = "/console/" + Path;

    private const int MaxEntries = 1000;

    // A page ends after the key that exceeds this size.
    private const int MaxBytes = 1 << 20;

    /// <summary>
    /// Accepts a range request as the gateway does, of which key, range_end, limit and revision are used. The query gives the prefix length in bytes
    /// (<c>depth</c>) and the separator in base64. The response has the revision; the entries in base64, each a key or a folder that ends with the separator;
    /// and the start of the next page, if any. Errors are those of the gateway.
    /// </summary>
    public async Task Serve(HttpContext context)
    {
        if (!HttpMethods.IsPost(context.Request.Method))
        {
            context.Response.Headers.Allow = HttpMethods.Post;
            await PlainText.Write(context, StatusCodes.Status405MethodNotAllowed, "Method Not Allowed\n");
            return;
        }

        context.Response.Headers.CacheControl = "no-store";
        try
        {
            var json = await new JsonObjectReader(context.Request.BodyReader, 2 * options.MaxMessageBytes).Next(context.RequestAborted);
            var request = (RangeRequest)JsonMessageReader.Read(json ?? "{}"u8, RangeRequest.Descriptor);
            request.KeysOnly = true;
            var level = Level.Of(context.Request.Query);
            if (await calls.Run(context, request, MethodRules.None, call => List(request, level, call)) is { } entries)
            {
                await Write(context, request, entries);
            }
        }
        catch (Exception exception) when (exception is MalformedJsonException or MessageTooLargeException or FormatException)
        {
            await GatewayErrors.Write(context.Response, StatusCode.InvalidArgument, exception.Message);
        }
    }

    private async ValueTask<List<ByteString>> List(RangeRequest request, Level level, CallContext call)
    {
        EtcdException.ThrowIf(RequestChecks.CheckStream(request));
        await barrier.Pass(call.Deadline);
        return await Find(request, level, callers.Of(call), call.Deadline.Token);
    }

    /// <summary>
    /// The entries of a range, plus one more than requested if it exists. The request is updated with the revision at which they were read.
    /// </summary>
    private async Task<List<ByteString>> Find(RangeRequest request, Level level, Caller caller, CancellationToken cancellationToken)
    {
        var wanted = (int)(request.Limit is > 0 and < MaxEntries ? request.Limit : request.Limit = MaxEntries) + 1;
        var entries = new List<ByteString>();
        var from = request.Key;

        // One key is enough to identify a folder, whereas plain keys are read in growing batches.
        var ahead = 1;
        var bytes = 0;
        while (from is not null && entries.Count < wanted)
        {
            var chunk = await router.ReadChunk(request, caller, from, Math.Min(ahead, wanted - entries.Count), cancellationToken);
            request.Revision = chunk.Revision;
            from = chunk.IsLast ? null : from;
            ahead *= 2;
            foreach (var keyValue in chunk.Part.Kvs)
            {
                if (level.FolderOf(keyValue.Key) is { } folder)
                {
                    entries.Add(folder);

                    // A single-key request has nothing after that key.
                    from = request.RangeEnd.IsEmpty ? null : EndOf(folder);
                    ahead = 1;
                    break;
                }

                entries.Add(keyValue.Key);
                from = chunk.IsLast ? null : KeyRange.Successor(keyValue.Key);
                if ((bytes += keyValue.Key.Length) > MaxBytes && entries.Count > 1)
                {
                    // The last entry starts the next page.
                    request.Limit = entries.Count - 1;
                    return entries;
                }
            }
        }

        return entries;
    }

    // The first key that does not begin with these bytes and sorts after those that do, or null if there can be none.
    private static ByteString? EndOf(ByteString prefix)
    {
        var end = Client.KeyRange.Prefix(prefix.Memory).End;
        return end.Span is [0] ? null : ByteString.CopyFrom(end.Span);
    }

    private static async Task Write(HttpContext context, RangeRequest request, List<ByteString> entries)
    {
        context.Response.ContentType = GatewayErrors.JsonType;
        await using var json = new Utf8JsonWriter(context.Response.BodyWriter);
        json.WriteStartObject();
        json.WriteString("revision", request.Revision.ToString(CultureInfo.InvariantCulture));
        json.WriteStartArray("entries");
        foreach (var entry in entries.Take((int)request.Limit))
        {
            json.WriteBase64StringValue(entry.Span);
        }

        json.WriteEndArray();
        if (entries.Count > request.Limit)
        {
            json.WriteBase64String("next", entries[^1].Span);
        }

        json.WriteEndObject();
        await json.FlushAsync(context.RequestAborted);
    }

    /// <param name="Depth">The length of the prefix whose children are listed.</param>
    /// <param name="Separator">The separator that ends a folder's name; empty for no folders.</param>
    private readonly record struct Level(int Depth, byte[] Separator)
    {
        /// <exception cref="FormatException">The query does not specify a valid level.</exception>
        public static Level Of(IQueryCollection query) => int.TryParse(query["depth"], NumberStyles.None, CultureInfo.InvariantCulture, out var depth)
            ? new Level(depth, Convert.FromBase64String(query["separator"].ToString()))
            : throw new FormatException("the depth is not a number");

        /// <summary>The folder that a key is in; null if the key itself is a child.</summary>
        public ByteString? FolderOf(ByteString key)
        {
            var at = Separator.Length == 0 || key.Length < Depth ? -1 : key.Span[Depth..].IndexOf(Separator);
            return at < 0 ? null : ByteString.CopyFrom(key.Span[..(Depth + at + Separator.Length)]);
        }
    }
}
