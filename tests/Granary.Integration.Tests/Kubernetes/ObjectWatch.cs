using System.Collections.Concurrent;
using System.Net;
using System.Text.Json;

namespace Granary.Integration.Tests.Kubernetes;

/// <summary>A watch on the API server, as a controller makes it: a streaming response with one line for each event.</summary>
internal sealed class ObjectWatch : IAsyncDisposable
{
    private readonly CancellationTokenSource _end;
    private readonly ConcurrentQueue<(string Type, string Name)> _events = new();
    private Task _reading = Task.CompletedTask;

    private ObjectWatch(CancellationToken cancellationToken) => _end = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);

    /// <summary>The events received so far, in order.</summary>
    public IReadOnlyCollection<(string Type, string Name)> Events => _events;

    /// <summary>Starts watching objects that do not exist yet.</summary>
    public static async Task<ObjectWatch> Start(ControlPlane kubernetes, string path, CancellationToken cancellationToken)
    {
        var watch = new ObjectWatch(cancellationToken);
        await Eventually.Holds("the API server takes the watch", TryBegin, IntegrationTest.Generous, cancellationToken);
        return watch;

        async Task<bool> TryBegin()
        {
            var answer = await kubernetes.Http.GetAsync(new Uri($"{path}?watch=1", UriKind.Relative), HttpCompletionOption.ResponseHeadersRead, cancellationToken);

            // The API server responds with this while it is loading a new kind of object.
            if (answer.StatusCode == HttpStatusCode.TooManyRequests)
            {
                answer.Dispose();
                return false;
            }

            answer.EnsureSuccessStatusCode();
            watch._reading = watch.Read(answer);
            return true;
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _end.CancelAsync();
        await _reading.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _end.Dispose();
    }

    private async Task Read(HttpResponseMessage answer)
    {
        using (answer)
        {
            using var lines = new StreamReader(await answer.Content.ReadAsStreamAsync(_end.Token));
            while (await lines.ReadLineAsync(_end.Token) is { } line)
            {
                using var told = JsonDocument.Parse(line);
                var name = ControlPlane.NameOf(told.RootElement.GetProperty("object"));
                _events.Enqueue((told.RootElement.GetProperty("type").GetString()!, name));
            }
        }
    }
}
