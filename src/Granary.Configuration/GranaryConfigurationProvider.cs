using Granary.Client;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Granary.Configuration;

/// <summary>Provides settings from the store, and follows their changes.</summary>
internal sealed partial class GranaryConfigurationProvider : ConfigurationProvider, IDisposable, IAsyncDisposable
{
    private static readonly TimeSpan Pause = TimeSpan.FromSeconds(1);

    private readonly GranaryConfigurationSource _source;
    private readonly ILogger _logger;
    private readonly ISettingsFormat _format;
    private readonly GranaryClient _client;

    // Held during a load and while settings are published, so that a replaced follower cannot overwrite newer ones.
    private readonly Lock _gate = new();

    // Set while application code runs in a reload callback. That code may dispose of the provider, which must not wait for it then.
    private readonly AsyncLocal<bool> _isFollowing = new();

    // Ends the current follower; null before the first load.
    private CancellationTokenSource? _ending;
    private Task _following = Task.CompletedTask;
    private bool _isDisposed;

    public GranaryConfigurationProvider(GranaryConfigurationSource source)
    {
        _source = source;
        _logger = source.Client.LoggerFactory?.CreateLogger("Granary.Configuration") ?? NullLogger.Instance;
        _format = source.JsonKey is { } key
            ? new JsonFormat(key, source.IsOptional)
            : new PrefixFormat(source.Prefix, source.RequiresSeparator);
        _client = new GranaryClient(source.Client);
    }

    private string Location => _source.JsonKey ?? _source.Prefix;

    /// <summary>Reads all settings, and follows them from there. If a later load fails, it reports that and keeps the settings.</summary>
    /// <exception cref="InvalidOperationException">The first load has failed, and the source is not optional.</exception>
    public override void Load()
    {
        if (RestartFollower(out var isFirst) is not { } failure)
        {
            return;
        }

        if (!isFirst)
        {
            Report(failure);
        }
        else if (_source.IsOptional)
        {
            LogError(_logger, Location, failure);
        }
        else
        {
            // The configuration is not built, so nothing else disposes of this provider.
            _client.Dispose();
            throw new InvalidOperationException(
                $"The configuration under '{Location}' could not be read from {string.Join(", ", _source.Client.Endpoints)}: "
                + $"{failure.Message.TrimEnd('.')}. Correct that, or set {nameof(_source.IsOptional)} to start without this configuration.",
                failure);
        }
    }

    /// <inheritdoc/>
    public void Dispose() => DisposeAsync().AsTask().GetAwaiter().GetResult();

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        lock (_gate)
        {
            _isDisposed = true;
            _ = _ending?.CancelAsync();
        }

        if (!_isFollowing.Value)
        {
            await _following.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        await _client.DisposeAsync().ConfigureAwait(false);
    }

    [LoggerMessage(1, LogLevel.Warning, "The configuration under '{Location}' could not be read or applied.")]
    private static partial void LogError(ILogger logger, string location, Exception exception);

    // Returns the reason if the settings could not be read.
    private Exception? RestartFollower(out bool isFirst)
    {
        lock (_gate)
        {
            isFirst = _ending is null;
            if (_isDisposed)
            {
                return null;
            }

            _ = _ending?.CancelAsync();
            _ending = new CancellationTokenSource();
            var states = Open(_ending.Token);
            var failure = Blocking.Run(() => ReadFirst(states, _ending));
            if (failure is not null && isFirst && !_source.IsOptional)
            {
                return failure;
            }

            // The load's timeout may also have struck just after its success.
            if (failure is not null || _ending.IsCancellationRequested)
            {
                _ending = new CancellationTokenSource();
                states = Open(_ending.Token);
            }

            var ending = _ending.Token;
            _following = Task.Run(() => Follow(states, isLoaded: failure is null, ending), CancellationToken.None);
            return failure;
        }
    }

    private IAsyncEnumerator<RangeState> Open(CancellationToken ending) =>
        _client.FollowAsync(_format.Keys, ending).GetAsyncEnumerator(ending);

    private async Task<Exception?> ReadFirst(IAsyncEnumerator<RangeState> states, CancellationTokenSource ending)
    {
        using var timeout = new CancellationTokenSource(_source.LoadTimeout);
        using var registration = timeout.Token.Register(ending.Cancel);
        try
        {
            await states.MoveNextAsync().ConfigureAwait(false);
            Data = _format.Parse(states.Current);
            return null;
        }
        catch (OperationCanceledException exception)
        {
            return exception.InnerException ?? new TimeoutException($"No server has responded within {nameof(_source.LoadTimeout)}.");
        }
        catch (Exception exception) when (exception is GranaryException or FormatException)
        {
            return exception;
        }
    }

    private async Task Follow(IAsyncEnumerator<RangeState> states, bool isLoaded, CancellationToken ending)
    {
        _isFollowing.Value = true;
        for (; !ending.IsCancellationRequested; states = Open(ending))
        {
            try
            {
                await using var disposal = states.ConfigureAwait(false);
                if (!isLoaded)
                {
                    // FollowAsync waits through an outage silently, but the application must learn that it lacks its settings.
                    await _client.RangeAsync(_format.Keys, new RangeOptions { CountOnly = true }, ending).ConfigureAwait(false);
                }

                while (await states.MoveNextAsync().ConfigureAwait(false))
                {
                    isLoaded = true;
                    Publish(states.Current, ending);
                }
            }
            catch (Exception) when (ending.IsCancellationRequested)
            {
                return;
            }
            catch (Exception exception)
            {
                Report(exception);
                await Task.Delay(Pause, ending).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }

    // An invalid document or a failing callback does not interrupt the watch.
    private void Publish(RangeState state, CancellationToken ending)
    {
        try
        {
            lock (_gate)
            {
                ending.ThrowIfCancellationRequested();
                Data = _format.Parse(state);
            }

            OnReload();
        }
        catch (Exception exception) when (!ending.IsCancellationRequested)
        {
            Report(exception);
        }
    }

    private void Report(Exception exception)
    {
        LogError(_logger, Location, exception);
        try
        {
            _source.OnError?.Invoke(exception);
        }
        catch (Exception handlerFailure)
        {
            LogError(_logger, Location, handlerFailure);
        }
    }
}
