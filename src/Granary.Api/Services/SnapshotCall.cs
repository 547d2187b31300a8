using System.Security.Cryptography;
using System.Threading.Channels;
using Google.Protobuf;
using Granary.Api.Calls;
using Granary.Api.Identity;
using Granary.Api.Routing;
using Granary.Protos;
using Granary.Snapshots;
using Granary.Snapshots.Ordering;
using Granary.Storage.Replicas;
using Granary.Storage.Scans;
using Grpc.Core;

namespace Granary.Api.Services;

/// <summary>
/// Serves one Snapshot call: the current state as an etcd database, in blobs, followed by their SHA-256. The state is collected first, by one call at a time
/// because that takes memory. It is then sent at the client's pace, and the call holds only temporary files.
/// </summary>
internal sealed class SnapshotCall(
    Callers callers, Replica replica, LocalMember member, TemporarySpace space, ApiOptions options, LongRunningCalls longRunning) : IDisposable
{
    private const int BlobBytes = 64 << 10;

    // A large value, or all users and roles, come in one buffer, which may exceed the message limit of a client.
    private const int MaxBlobBytes = 2 * BlobBytes;

    // Enough for the producer and the sender to work for a while before one waits for the other.
    private const int Buffers = 16;

    private readonly SemaphoreSlim _gathering = new(1);

    public async Task Run(IResponseStream<SnapshotResponse> target, CallContext call)
    {
        using var ends = longRunning.Begin(call);
        callers.Admin(call);
        using var export = await Gather(ends.Token);
        await Send(export, target, ends.Token);
    }

    public void Dispose() => _gathering.Dispose();

    private async Task<SnapshotExport> Gather(CancellationToken cancellationToken)
    {
        await _gathering.WaitAsync(cancellationToken);
        try
        {
            if (replica.IsBulkDeletionBlocked)
            {
                throw new IOException("the disk is full and a large deletion is waiting for disk space; compact the store to let it finish");
            }

            using var view = await replica.SettledView(cancellationToken);
            var self = new SnapshotMember(member.Id, options.Name, options.AdvertisedPeerUrls, options.AdvertiseClientUrls);
            return await SnapshotExport.Gather(view, self, space, cancellationToken);
        }
        catch (IOException exception)
        {
            throw CallErrors.Of(StatusCode.ResourceExhausted, $"a snapshot needs disk space for a temporary file as large as itself: {exception.Message}");
        }
        finally
        {
            _gathering.Release();
        }
    }

    private static async Task Send(SnapshotExport export, IResponseStream<SnapshotResponse> target, CancellationToken cancellationToken)
    {
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        var full = Channel.CreateBounded<ArraySegment<byte>>(Buffers);
        var empty = Channel.CreateBounded<byte[]>(Buffers);
        for (var i = 0; i < Buffers; i++)
        {
            empty.Writer.TryWrite(new byte[BlobBytes]);
        }

        // Pages are produced and hashed while earlier ones are being sent.
        using var ends = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var making = Make(export, hash, empty.Reader, full.Writer, ends.Token);
        try
        {
            var left = export.Layout.SizeBytes;
            await foreach (var blob in full.Reader.ReadAllAsync(cancellationToken))
            {
                for (var start = 0; start < blob.Count; start += MaxBlobBytes)
                {
                    var part = blob.AsMemory(start, Math.Min(MaxBlobBytes, blob.Count - start));
                    left -= part.Length;
                    await Send(part, left);
                }

                empty.Writer.TryWrite(blob.Array!);
            }
        }
        finally
        {
            await ends.CancelAsync();
            await making;
        }

        await Send(hash.GetHashAndReset(), 0);

        // When this completes, the message has been sent or copied, so the blob's buffer can be reused.
        Task Send(ReadOnlyMemory<byte> blob, long remaining) => target.Write(
            new SnapshotResponse
            {
                RemainingBytes = (ulong)remaining,
                Blob = UnsafeByteOperations.UnsafeWrap(blob),
                Version = ProductVersion.EtcdStorage,
            },
            flush: true,
            cancellationToken);
    }

    private static async Task Make(
        SnapshotExport export, IncrementalHash hash, ChannelReader<byte[]> empty, ChannelWriter<ArraySegment<byte>> full, CancellationToken cancellationToken)
    {
        try
        {
            do
            {
                await empty.WaitToReadAsync(cancellationToken);
            }
            while (await ScanThreads.Steps.Run(FillBuffers, cancellationToken));

            full.Complete();
        }
        catch (Exception exception)
        {
            full.TryComplete(exception);
        }

        // Returns false at the end. It never waits for the client, which would keep a scan thread from other work.
        bool FillBuffers()
        {
            for (var i = 0; i < Buffers && empty.TryRead(out var buffer); i++)
            {
                var length = export.Read(ref buffer, BlobBytes);
                if (length == 0)
                {
                    return false;
                }

                // The channel has capacity for all buffers.
                hash.AppendData(buffer, 0, length);
                full.TryWrite(new ArraySegment<byte>(buffer, 0, length));
            }

            return true;
        }
    }
}
