using System.Threading.Channels;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Settings;
using Grpc.Core;

namespace Granary.Security.Oidc;

/// <summary>Keeps the keys and the sign-in endpoints of one issuer up to date.</summary>
/// <remarks>
/// One loop does all loading of keys, and pauses after each attempt. A token that no cached key has signed only wakes that loop and waits
/// for it, so no number of tokens can cause more requests, and forged tokens cannot use up the attempt that a rotated key needs. A failed
/// attempt keeps the keys.
/// </remarks>
internal sealed partial class Issuer
{
    private const int MaxWaiting = 1000;

    private static readonly TimeSpan MinLoadInterval = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan MaxWait = TimeSpan.FromSeconds(4);

    private readonly IssuerDocuments _documents;
    private readonly ILogger _logger;

    // Not empty while a token waits for the next attempt.
    private readonly Channel<bool> _demand = Channel.CreateBounded<bool>(1);
    private volatile List<SigningKey> _keys;
    private volatile IssuerDocuments.Endpoints? _endpoints;

    // The attempt that is running or has last run, and the one after it. The result is whether the attempt succeeded.
    private volatile Task<bool> _currentLoad = Task.FromResult(false);
    private volatile TaskCompletionSource<bool> _nextLoad = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private int _waiting;

    /// <exception cref="SettingsException">A configured file cannot be used.</exception>
    public Issuer(IssuerOptions options, ILogger logger)
    {
        (Options, _documents, _logger) = (options, new IssuerDocuments(options), logger);
        _keys = _documents.ReadFiles() ?? [];
    }

    public IssuerOptions Options { get; }

    public SignInProvider? SignIn => Options.ConsoleClientId is { } client
        ? new SignInProvider(Options.Name, Options.Url, client, Options.ConsoleScopes, _endpoints?.Authorization, _endpoints?.Token)
        : null;

    public Task Run(CancellationToken stop) => SignIn is null ? RefreshKeys(stop) : Task.WhenAll(RefreshKeys(stop), RefreshEndpoints(stop));

    /// <summary>
    /// Verifies a token with the keys that match its header. If none of them has signed it, this waits for the current key set, because an
    /// issuer may replace a key without changing its ID.
    /// </summary>
    /// <param name="id">The key ID in the header.</param>
    /// <param name="algorithm">The algorithm in the header.</param>
    /// <param name="verify">Returns null if the key has not signed the token.</param>
    /// <param name="cancellationToken">A token that cancels the wait.</param>
    public async Task<TokenVerdict> Verify(
        string? id, string algorithm, Func<SigningKey, Task<TokenVerdict?>> verify, CancellationToken cancellationToken)
    {
        var tried = new HashSet<SigningKey>();
        if (await TryKeys() is { } cached)
        {
            return cached;
        }

        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        timeout.CancelAfter(MaxWait);
        try
        {
            var next = _nextLoad.Task;
            _demand.Writer.TryWrite(true);
            if (Interlocked.Increment(ref _waiting) > MaxWaiting)
            {
                return NotVerified(isCurrent: false);
            }

            // A running attempt may bring the key, but only one that starts after the token arrived proves that there is none.
            await _currentLoad.WaitAsync(timeout.Token);
            if (await TryKeys() is { } loaded)
            {
                return loaded;
            }

            var isLoaded = await next.WaitAsync(timeout.Token);
            return await TryKeys() ?? NotVerified(isLoaded);
        }
        catch (OperationCanceledException)
        {
            return NotVerified(isCurrent: false);
        }
        finally
        {
            Interlocked.Decrement(ref _waiting);
        }

        async Task<TokenVerdict?> TryKeys()
        {
            foreach (var key in _keys)
            {
                if (key.Matches(id, algorithm) && tried.Add(key) && await verify(key) is { } verdict)
                {
                    return verdict;
                }
            }

            return null;
        }

        TokenVerdict.Rejected NotVerified(bool isCurrent)
        {
            var name = Options.Name;
            if (!isCurrent)
            {
                var cause = $"the keys of the issuer {name} cannot be loaded";
                return new(
                    $"its key {Claims.Quote(id)} is not cached, and {cause}",
                    new EtcdError(StatusCode.Unavailable, $"granary: {cause}; see the server's log"));
            }

            return _keys.Exists(key => key.Matches(id, algorithm))
                ? new($"its signature is not from the issuer {name}")
                : new($"the issuer {name} has no key {Claims.Quote(id)} for {algorithm}");
        }
    }

    private async Task RefreshKeys(CancellationToken stop)
    {
        for (var isLoaded = false; ;)
        {
            _demand.Reader.TryRead(out _);
            var load = _nextLoad;
            _currentLoad = load.Task;
            _nextLoad = new(TaskCreationOptions.RunContinuationsAsynchronously);
            try
            {
                if (Replace(await _documents.LoadKeys(stop)) || !isLoaded)
                {
                    LogKeys(_logger, _keys.Count > 0 ? LogLevel.Information : LogLevel.Warning, Options.Name, _keys.Count);
                }

                isLoaded = true;
            }
            catch (Exception exception) when (exception is not OperationCanceledException)
            {
                LogNoKeys(_logger, Options.Name, _keys.Count, exception.Message);
                isLoaded = false;
            }

            load.SetResult(isLoaded);
            using var due = CancellationTokenSource.CreateLinkedTokenSource(stop);
            due.CancelAfter(isLoaded ? Options.RefreshInterval : RetryInterval);
            await Task.Delay(MinLoadInterval, stop);
            await ((Task)_demand.Reader.WaitToReadAsync(due.Token).AsTask()).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            stop.ThrowIfCancellationRequested();
        }
    }

    // Apart from the keys, which may come from another place and must not wait for the discovery document.
    private async Task RefreshEndpoints(CancellationToken stop)
    {
        while (true)
        {
            try
            {
                _endpoints = await _documents.Discover(stop) is { Authorization: not null, Token: not null } endpoints
                    ? endpoints
                    : throw new IssuerException("it has no authorization_endpoint or token_endpoint with https://");
            }
            catch (Exception exception) when (exception is not OperationCanceledException)
            {
                LogNoEndpoints(_logger, Options.Name, exception.Message);
            }

            await Task.Delay(_endpoints is null ? RetryInterval : Options.RefreshInterval, stop);
        }
    }

    /// <summary>Replaces the keys, and returns whether they changed. An unchanged key keeps its object, and so its tokens.</summary>
    private bool Replace(List<SigningKey> loaded)
    {
        var before = _keys;
        _keys = loaded.ConvertAll(key => before.Find(known => known.Fingerprint == key.Fingerprint) ?? key);
        var withdrawn = before.Except(_keys).ToList();
        withdrawn.ForEach(static key => key.Withdraw());
        return withdrawn.Count > 0 || before.Count != _keys.Count;
    }

    [LoggerMessage(EventId = 1, Message = "loaded the keys of the issuer {Issuer}; usable RSA and ECDSA signing keys: {Count}")]
    private static partial void LogKeys(ILogger logger, LogLevel level, string issuer, int count);

    [LoggerMessage(2, LogLevel.Warning, "cannot load the keys of the issuer {Issuer} (cached keys still in use: {Count}): {Reason}")]
    private static partial void LogNoKeys(ILogger logger, string issuer, int count, string reason);

    [LoggerMessage(3, LogLevel.Warning, "cannot discover the issuer {Issuer} for the console's sign-in: {Reason}")]
    private static partial void LogNoEndpoints(ILogger logger, string issuer, string reason);
}
