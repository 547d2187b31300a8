namespace Granary.Api.Calls;

/// <summary>A request has not ended before its <see cref="RequestDeadline"/>.</summary>
/// <param name="outcomeUnknown">Whether it has sent a write, which may have been committed or may still be.</param>
internal sealed class RequestExpiredException(bool outcomeUnknown) : Exception("The request timeout has passed.")
{
    public bool OutcomeUnknown { get; } = outcomeUnknown;
}
