using System.Buffers;
using System.Text;
using Google.Protobuf;
using Granary.Api.Calls;
using Granary.Api.Services;
using Granary.Grains.Watches;
using Granary.Mvcc.Errors;
using Granary.Protos;
using Granary.Storage.Replicas;
using Grpc.Core;

namespace Granary.Gateway.PlainKeys;

/// <summary>One watch as server-sent events. It supplies the watch's requests, and formats its responses.</summary>
/// <remarks>
/// An event ID is a revision that has been sent completely. Only the last event of a revision has one, so a client that reconnects in the middle of a txn
/// receives that txn again and misses nothing.
/// </remarks>
internal sealed class EventStream(HttpContext http, WatchCreateRequest create, Replica replica) : IRequestStream<IMessage>, IResponseStream<IMessage>
{
    // Proxies close idle connections, often after a minute. The response also advances the event ID, so that a compaction does not overtake an idle client.
    private static readonly TimeSpan ProgressInterval = TimeSpan.FromSeconds(15);

    private static readonly EtcdError[] Refusals = [EtcdError.UserEmpty, EtcdError.InvalidAuthToken, EtcdError.AuthOldRevision, EtcdError.PermissionDenied];

    private bool _isCreated;

    public IMessage Current { get; private set; } = new WatchRequest { CreateRequest = create };

    /// <summary>Ends a stream that has started with an event that describes the error.</summary>
    public static async Task WriteError(HttpResponse response, EtcdError error) =>
        await response.BodyWriter.WriteAsync((byte[])[.. "event: failure\ndata: "u8, .. GatewayErrors.Body(error.Code, error.Text), .. "\n\n"u8]);

    public async Task<bool> MoveNext(CancellationToken cancellationToken)
    {
        if (_isCreated)
        {
            await Task.Delay(ProgressInterval, cancellationToken);
            Current = new WatchRequest { ProgressRequest = new WatchProgressRequest() };
        }

        return _isCreated = true;
    }

    public Task Write(IMessage response, bool flush, CancellationToken cancellationToken)
    {
        var streamed = response as StreamedWatchResponse;
        var watched = streamed?.Head ?? (WatchResponse)response;
        EtcdException.ThrowIf(ErrorOf(watched));
        if (watched.Created)
        {
            http.Response.ContentType = "text/event-stream; charset=utf-8";
            http.Response.Headers["X-Accel-Buffering"] = "no";
        }

        return ResponseSender.Write(http, target => WriteEvents(target, watched, streamed), cancellationToken);
    }

    private async ValueTask WriteEvents(PacedWriter target, WatchResponse watched, StreamedWatchResponse? streamed)
    {
        var events = streamed is null ? watched.Events.ToAsyncEnumerable() : target.SendBeforeWaits(streamed.Events);
        long? revision = null;
        await foreach (var change in events)
        {
            // Only this event shows whether the previous one has ended its revision.
            if (revision is not null)
            {
                WriteId(target, revision == change.Kv.ModRevision ? null : revision);
            }

            target.Write(change.Type == Event.Types.EventType.Put ? "event: put\ndata: "u8 : "event: delete\ndata: "u8);
            await KeyResponses.WriteLine(target, change.Kv);
            revision = change.Kv.ModRevision;
        }

        var beforeStart = create.StartRevision - 1;
        var progress = watched.Created && create.StartRevision > 0 ? beforeStart : Math.Max(watched.Header.Revision, beforeStart);
        WriteId(target, revision ?? progress);
    }

    // A compacted start is detected before the stream begins: a browser would reconnect for ever after a status of 200.
    private EtcdError? ErrorOf(WatchResponse response) =>
        response.CompactRevision != 0 || (response is { Created: true, Canceled: false } && create.StartRevision > 0 && create.StartRevision < replica.State.CompactedRevision) ? EtcdError.Compacted
        : response.Canceled ? Array.Find(Refusals, error => WatchAccess.Reason(error) == response.CancelReason) ?? new EtcdError(StatusCode.Aborted, response.CancelReason)
        : null;

    private static void WriteId(PacedWriter target, long? revision) =>
        Encoding.ASCII.GetBytes(revision is null ? "\n" : FormattableString.Invariant($"id: {revision}\n\n"), target);
}
