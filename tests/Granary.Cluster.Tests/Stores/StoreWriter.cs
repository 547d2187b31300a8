using Grpc.Net.Client;
using static Granary.TestSupport.Utf8Text;

namespace Granary.Cluster.Tests.Stores;

/// <summary>Puts one key after another on one channel, until it is stopped or a call fails.</summary>
internal sealed class StoreWriter
{
    private readonly Task _running;
    private volatile bool _isStopping;
    private volatile int _count;

    public StoreWriter(GrpcChannel channel, TimeSpan pause) => _running = Run(new KV.KVClient(channel), pause);

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    /// <summary>Waits for a put that starts from now on. It throws if one has failed.</summary>
    public async Task AwaitProgress()
    {
        var target = _count + 2;
        await Eventually.Holds("a put ends", () => Task.FromResult(_count >= target || _running.IsCompleted), Generous, Cancellation);
        await (_running.IsCompleted ? _running : Task.CompletedTask);
    }

    /// <summary>Returns the number of puts. It throws if one has failed.</summary>
    public async Task<int> Stop()
    {
        _isStopping = true;
        await _running;
        return _count;
    }

    private async Task Run(KV.KVClient kv, TimeSpan pause)
    {
        while (!_isStopping)
        {
            await kv.PutAsync(new() { Key = Bytes($"load/{_count}") }, null, DateTime.UtcNow + Generous, Cancellation);
            _count++;
            await Task.Delay(pause, Cancellation);
        }
    }
}
