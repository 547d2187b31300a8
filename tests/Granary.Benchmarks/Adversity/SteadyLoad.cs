using System.Diagnostics;
using Google.Protobuf;
using Granary.Protos;
using Granary.TestSupport;
using Grpc.Core;

namespace Granary.Benchmarks.Adversity;

/// <summary>Puts at a fixed rate and one watch, at one member. No put waits for another, so a lost one does not count as a pause.</summary>
internal sealed class SteadyLoad(Server server)
{
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(8);
    private static readonly TimeSpan CallDeadline = TimeSpan.FromSeconds(5);
    private static readonly PutRequest Request = new() { Key = ByteString.CopyFromUtf8("k"), Value = ByteString.CopyFrom(new byte[2048]) };

    private readonly Lock _gate = new();
    private long _lastResponse;
    private int _responses;
    private int _failures;

    public int Responses => Volatile.Read(ref _responses);

    public int Failures => Volatile.Read(ref _failures);

    public TimeSpan LongestPause { get; private set; }

    public bool WasWatchClosed { get; private set; }

    /// <summary>Runs until the token is canceled, and then waits for the puts in flight.</summary>
    public async Task Run(CancellationToken ending)
    {
        using var channel = Channels.To(server.Address);
        using var watch = new Watch.WatchClient(channel).Watch(cancellationToken: CancellationToken.None);
        await watch.RequestStream.WriteAsync(new() { CreateRequest = new() { Key = ByteString.CopyFromUtf8("idle") } }, ending);
        await watch.ResponseStream.MoveNext(ending);
        var closed = watch.ResponseStream.MoveNext(CancellationToken.None);

        var (kv, puts) = (new KV.KVClient(channel), new List<Task>());
        using var timer = new PeriodicTimer(Interval);
        while (!ending.IsCancellationRequested && await timer.WaitForNextTickAsync(CancellationToken.None))
        {
            puts.Add(Put(kv, ending));
        }

        await Task.WhenAll(puts);
        WasWatchClosed = closed.IsCompleted;
    }

    private async Task Put(KV.KVClient kv, CancellationToken ending)
    {
        try
        {
            await kv.PutAsync(Request, deadline: DateTime.UtcNow + CallDeadline, cancellationToken: CancellationToken.None);
        }
        catch (RpcException)
        {
            Interlocked.Increment(ref _failures);
            return;
        }

        lock (_gate)
        {
            var pause = _responses++ == 0 || ending.IsCancellationRequested ? TimeSpan.Zero : Stopwatch.GetElapsedTime(_lastResponse);
            (LongestPause, _lastResponse) = (pause > LongestPause ? pause : LongestPause, Stopwatch.GetTimestamp());
        }
    }
}
