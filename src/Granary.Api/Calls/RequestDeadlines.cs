namespace Granary.Api.Calls;

/// <summary>Creates the deadlines of calls, of the steps of calls without a limit, and of the server's own requests.</summary>
internal sealed class RequestDeadlines(ApiOptions options)
{
    public TimeSpan Timeout { get; } = options.RequestTimeout;

    public RequestDeadline Start(CancellationToken cancellationToken) => new(Timeout, options.Time, cancellationToken);

    /// <summary>Runs one request under a deadline of its own.</summary>
    /// <exception cref="RequestExpiredException">The request timeout has passed.</exception>
    public async Task<T> Run<T>(Func<RequestDeadline, Task<T>> request, CancellationToken cancellationToken)
    {
        using var deadline = Start(cancellationToken);
        try
        {
            return await request(deadline).WaitAsync(deadline.Token);
        }
        catch (OperationCanceledException exception) when (deadline.HasExpired)
        {
            throw deadline.Explain(exception);
        }
    }

    /// <inheritdoc cref="Run{T}"/>
    public Task Run(Func<RequestDeadline, ValueTask> request, CancellationToken cancellationToken) => Run<bool>(
        async deadline =>
        {
            await request(deadline);
            return true;
        },
        cancellationToken);
}
