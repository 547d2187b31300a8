using Granary.Protos;
using Grpc.Core;

namespace Granary.Client.Connections;

/// <summary>Caches the auth token. When a server rejects it, one request obtains a new token for all waiting calls.</summary>
internal sealed class Tokens(string? user, string? password, TokenSource? source, bool requiresAuthentication, TimeProvider time)
{
    /// <summary>A member that has just joined may not know a new token. Repeated rejections usually have another cause.</summary>
    public const int MaxRenewals = 3;

    private static readonly TimeSpan BackgroundTimeout = TimeSpan.FromSeconds(30);

    private static readonly Metadata None = [];

    private readonly Lock _lock = new();
    private Metadata? _headers;
    private Task<Metadata>? _login;

    /// <summary>The headers with the current token, if there is one.</summary>
    public Metadata Cached => Volatile.Read(ref _headers) ?? None;

    private bool HasCredentials => user is not null || source is not null;

    /// <summary>Returns the headers for a call, authenticating first if necessary.</summary>
    /// <param name="endpoint">The endpoint that is asked for a token if none is cached.</param>
    /// <param name="timeout">How long to wait for a token.</param>
    /// <param name="cancellationToken">A token that cancels the wait.</param>
    /// <exception cref="RpcException">The server did not issue a token.</exception>
    public async ValueTask<Metadata> Headers(Endpoint endpoint, TimeSpan timeout, CancellationToken cancellationToken)
    {
        if (!HasCredentials)
        {
            return None;
        }

        Task<Metadata> login;
        lock (_lock)
        {
            if (source is { HasExpired: true })
            {
                _headers = null;
            }

            if (_headers is { } headers)
            {
                if (source is { IsDue: true })
                {
                    _login ??= Observed(Refresh(endpoint, BackgroundTimeout));
                }

                return headers;
            }

            if (timeout <= TimeSpan.Zero)
            {
                throw new RpcException(new Status(StatusCode.DeadlineExceeded, "The deadline expired before an auth token could be requested."));
            }

            login = _login ??= Observed(Refresh(endpoint, timeout));
        }

        try
        {
            return await login.WaitAsync(timeout, time, cancellationToken).ConfigureAwait(false);
        }
        catch (TimeoutException exception)
        {
            throw new RpcException(new Status(StatusCode.DeadlineExceeded, "Timed out waiting for an auth token.", exception));
        }
    }

    /// <summary>Whether a call that failed with this error should be retried with a new token.</summary>
    public bool IsRejection(RpcException exception) =>
        HasCredentials && (exception.StatusCode == StatusCode.Unauthenticated || IsTokenError(exception.Status.Detail));

    /// <summary>
    /// Whether a watch that was canceled for this reason should be retried with a new token. Older etcd versions report an unknown token as
    /// "permission denied".
    /// </summary>
    public bool IsRejection(string reason) =>
        HasCredentials && (IsTokenError(reason) || ErrorTexts.ReasonOf(reason) == FailureReason.PermissionDenied);

    /// <summary>Whether an error text means that the server did not accept the token.</summary>
    public static bool IsTokenError(string reason) =>
        ErrorTexts.ReasonOf(reason) is FailureReason.AuthenticationRequired or FailureReason.InvalidToken or FailureReason.OutdatedToken;

    /// <summary>Discards a rejected token, unless another call has already replaced it.</summary>
    /// <param name="rejected">The headers of the rejected call.</param>
    public void Discard(Metadata rejected)
    {
        lock (_lock)
        {
            _headers = _headers == rejected ? null : _headers;
        }
    }

    /// <summary>Discards the cached token unconditionally.</summary>
    public void Discard()
    {
        lock (_lock)
        {
            _headers = null;
        }
    }

    // Observes the exception, because all waiters may have canceled before the task fails.
    private static Task<Metadata> Observed(Task<Metadata> login)
    {
        login.ContinueWith(static task => task.Exception, CancellationToken.None, TaskContinuationOptions.OnlyOnFaulted, TaskScheduler.Default);
        return login;
    }

    private async Task<Metadata> Refresh(Endpoint endpoint, TimeSpan timeout)
    {
        // Yield first: the caller still holds the lock, and may block its own thread.
        await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        try
        {
            var headers = source is null
                ? await Authenticate(endpoint, timeout).ConfigureAwait(false)
                : new Metadata { { "token", await source.Get(timeout).ConfigureAwait(false) } };
            lock (_lock)
            {
                _headers = headers;
            }

            return headers;
        }
        finally
        {
            lock (_lock)
            {
                _login = null;
            }
        }
    }

    private async Task<Metadata> Authenticate(Endpoint endpoint, TimeSpan timeout)
    {
        try
        {
            using var connection = endpoint.Acquire();
            var response = await connection.Unary.Call(
                UnaryMethods.Authenticate, new AuthenticateRequest { Name = user, Password = password }, None, timeout, CancellationToken.None).ConfigureAwait(false);
            return new Metadata { { "token", response.Token } };
        }
        catch (RpcException exception) when (
            !requiresAuthentication && exception is { StatusCode: StatusCode.FailedPrecondition, Status.Detail: "etcdserver: authentication is not enabled" })
        {
            // Authentication is not enabled, at least not yet.
            return [];
        }
    }
}
