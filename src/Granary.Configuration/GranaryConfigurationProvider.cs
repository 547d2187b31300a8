using Granary.Client;
using Grpc.Core;
using Microsoft.Extensions.Configuration;

namespace Granary.Configuration;

/// <summary>Provides settings from the keys under a prefix, and watches them for changes.</summary>
internal sealed class GranaryConfigurationProvider(GranaryConfigurationSource source) : ConfigurationProvider, IDisposable, IAsyncDisposable
{
    private static readonly TimeSpan Pause = TimeSpan.FromSeconds(1);

    private readonly string _prefix = source.Prefix;
    private readonly GranaryClient _client = new(source.Client);
    private readonly Lock _loading = new();
    private readonly CancellationTokenSource _ending = new();

    // Set while application code runs in a reload callback. That code may dispose of the provider, which must not wait for it then.
    private readonly AsyncLocal<bool> _isFollowing = new();

    // Sorted by key, so that if two keys map to the same setting, the last one always wins.
    private readonly SortedDictionary<Bytes, string> _pairs = new(Comparer<Bytes>.Create(static (left, right) => left.Span.SequenceCompareTo(right.Span)));

    // The revision of the settings, or 0 if they must be read in full.
    private long _revision;
    private Task? _following;
    private int _isDisposed;

    /// <summary>
    /// Reads all settings and starts watching for changes. Later calls do nothing, because the watch keeps the settings current.
    /// </summary>
    /// <exception cref="InvalidOperationException">The settings cannot be read, and the source is not optional.</exception>
    public override void Load()
    {
        lock (_loading)
        {
            if (_following is not null)
            {
                return;
            }

            // Task.Run avoids a deadlock on the caller's synchronization context.
            Task.Run(LoadFirst).GetAwaiter().GetResult();
            _following = Task.Run(Follow);
        }
    }

    /// <inheritdoc/>
    public void Dispose() => DisposeAsync().AsTask().GetAwaiter().GetResult();

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref _isDisposed, 1) != 0)
        {
            return;
        }

        await _ending.CancelAsync().ConfigureAwait(false);
        if (_following is not null && !_isFollowing.Value)
        {
            await _following.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            _ending.Dispose();
        }

        await _client.DisposeAsync().ConfigureAwait(false);
    }

    private async Task LoadFirst()
    {
        using var patience = CancellationTokenSource.CreateLinkedTokenSource(_ending.Token);
        patience.CancelAfter(source.LoadTimeout);
        try
        {
            await ReadFirst(patience.Token).ConfigureAwait(false);
        }
        catch (Exception exception) when (exception is GranaryException or OperationCanceledException)
        {
            if (!source.IsOptional)
            {
                // The configuration is not built, so nothing else disposes of this provider.
                await _client.DisposeAsync().ConfigureAwait(false);
                throw new InvalidOperationException(
                    $"The configuration under '{_prefix}' could not be read from {string.Join(", ", source.Client.Endpoints)}: {exception.Message}"
                    + $" Start the servers, or set {nameof(source.IsOptional)} to start without this configuration.",
                    exception);
            }
        }
    }

    /// <summary>Reads all settings, retrying transient errors until the load timeout.</summary>
    private async Task ReadFirst(CancellationToken patience)
    {
        while (true)
        {
            try
            {
                await ReadAll(patience).ConfigureAwait(false);
                return;
            }
            catch (CompactedException) when (!patience.IsCancellationRequested)
            {
                // The revision was compacted during the read; retry at the latest one.
            }
            catch (GranaryException exception) when (exception.StatusCode is StatusCode.Unavailable or StatusCode.DeadlineExceeded)
            {
                await Task.Delay(Pause, patience).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                if (patience.IsCancellationRequested)
                {
                    throw;
                }
            }
        }
    }

    private async Task Follow()
    {
        _isFollowing.Value = true;
        while (!_ending.IsCancellationRequested)
        {
            try
            {
                if (_revision == 0)
                {
                    await ReadAll(_ending.Token).ConfigureAwait(false);
                    OnReload();
                }

                var options = new WatchOptions { StartRevision = _revision + 1 };
                await foreach (var update in _client.WatchAsync(KeyRange.Prefix(_prefix), options, _ending.Token).ConfigureAwait(false))
                {
                    Apply(update);
                    OnReload();
                }
            }
            catch (CompactedException)
            {
                // The missed changes have been compacted, so read all settings again.
                _revision = 0;
            }
            catch (Exception exception)
            {
                await Rest(exception).ConfigureAwait(false);
            }
        }
    }

    private async Task ReadAll(CancellationToken cancellationToken)
    {
        var range = KeyRange.Prefix(_prefix);
        var newest = await _client.RangeAsync(range, new RangeOptions { Limit = 1 }, cancellationToken).ConfigureAwait(false);
        _pairs.Clear();
        await foreach (var pair in _client.EnumerateAsync(range, newest.Revision, cancellationToken: cancellationToken).ConfigureAwait(false))
        {
            _pairs[pair.Key] = pair.Value.ToString();
        }

        (Data, _revision) = (Settings(), newest.Revision);
    }

    private void Apply(WatchUpdate update)
    {
        foreach (var change in update.Events)
        {
            if (change.IsDeletion)
            {
                _pairs.Remove(change.Key);
            }
            else
            {
                _pairs[change.Key] = change.Value.ToString();
            }
        }

        (Data, _revision) = (Settings(), update.Revision);
    }

    // Builds a new dictionary each time, so that concurrent readers see a consistent earlier state.
    private Dictionary<string, string?> Settings()
    {
        var settings = new Dictionary<string, string?>(StringComparer.OrdinalIgnoreCase);
        foreach (var (key, value) in _pairs)
        {
            var name = key.ToString()[_prefix.Length..].Replace("/", ConfigurationPath.KeyDelimiter, StringComparison.Ordinal).TrimStart(ConfigurationPath.KeyDelimiter[0]);
            if (name.Length > 0)
            {
                settings[name] = value;
            }
        }

        return settings;
    }

    // An error from a server or from a reload callback is reported, and does not stop the watch.
    private async Task Rest(Exception exception)
    {
        if (_ending.IsCancellationRequested)
        {
            return;
        }

        try
        {
            source.OnError?.Invoke(exception);
        }
        catch (Exception)
        {
            // An error in the error handler cannot be reported anywhere.
        }

        await Task.Delay(Pause, _ending.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }
}
