using System.Collections.Concurrent;
using System.Net;
using System.Net.Http.Json;

namespace Granary.Integration.Tests.Kubernetes;

/// <summary>Creates config maps or events one after the other, retries each until it exists, and watches them.</summary>
internal sealed class ObjectWriter : IAsyncDisposable
{
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(50);

    private readonly ConcurrentQueue<string> _created = new();
    private readonly CancellationTokenSource _abandoned = new();
    private readonly ControlPlane _kubernetes;
    private readonly ObjectWatch _watch;
    private readonly string _path;
    private readonly Task _writing;
    private volatile bool _isFinishing;
    private volatile string _lastError = "";

    private ObjectWriter(ControlPlane kubernetes, ObjectWatch watch, string path, string prefix)
    {
        _kubernetes = kubernetes;
        _watch = watch;
        _path = path;
        _writing = Write(prefix, _abandoned.Token);
    }

    /// <param name="path">A collection in the namespace kube-public, in which an API server creates nothing.</param>
    /// <param name="prefix">The start of the objects' names.</param>
    public static async Task<ObjectWriter> Start(ControlPlane kubernetes, string path, string prefix, CancellationToken stop) =>
        new(kubernetes, await ObjectWatch.Start(kubernetes, path, stop), path, prefix);

    public async Task AwaitMore(CancellationToken cancellationToken)
    {
        var target = _created.Count + 20;
        try
        {
            await Eventually.Holds($"{_path} grows", IsDone, IntegrationTest.Generous, cancellationToken);
        }
        catch (TimeoutException exception)
        {
            throw new TimeoutException($"{exception.Message} {_lastError}", exception);
        }

        await (_writing.IsCompleted ? _writing : Task.CompletedTask);

        Task<bool> IsDone() => Task.FromResult(_created.Count >= target || _writing.IsCompleted);
    }

    /// <summary>Stops writing, asserts that a list and the watch have exactly the created objects, and returns their names.</summary>
    public async Task<IReadOnlyCollection<string>> Finish(CancellationToken cancellationToken)
    {
        _isFinishing = true;
        await _writing.WaitAsync(IntegrationTest.Generous, cancellationToken);

        // One page, because a compaction would expire the next one's token.
        Assert.Equal(_created, await _kubernetes.Names(_path, pageSize: 100_000, cancellationToken));
        await Eventually.Holds($"the watch of {_path} has all events", HasAll, IntegrationTest.Generous, cancellationToken);
        Assert.Equal(_created.Select(static name => ("ADDED", name)), _watch.Events);
        return _created;

        Task<bool> HasAll() => Task.FromResult(_watch.Events.Count >= _created.Count);
    }

    public async ValueTask DisposeAsync()
    {
        await _abandoned.CancelAsync();
        await _writing.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await _watch.DisposeAsync();
        _abandoned.Dispose();
    }

    private async Task Write(string prefix, CancellationToken cancellationToken)
    {
        for (var exists = false; !exists || !_isFinishing;)
        {
            var metadata = new { name = $"{prefix}-{_created.Count:D5}" };
            object body = _path.EndsWith("/events", StringComparison.Ordinal)
                ? new { metadata, involvedObject = new { @namespace = "kube-public" } }
                : new { metadata };
            using var response = await _kubernetes.Http.PostAsJsonAsync(_path, body, cancellationToken);
            exists = response.IsSuccessStatusCode || response.StatusCode == HttpStatusCode.Conflict;
            if (exists)
            {
                _created.Enqueue(metadata.name);
            }
            else
            {
                _lastError = await response.Content.ReadAsStringAsync(cancellationToken);
            }

            await Task.Delay(Pause, cancellationToken);
        }
    }
}
