using Granary.Mvcc.Errors;

namespace Granary.Mvcc.Limits;

/// <summary>A write cannot be checked against a quota yet, because the prefix's usage is being counted or is about to fall. It changed nothing, and is retried.</summary>
/// <param name="error">The error for the client if the retries time out.</param>
public sealed class UsagePendingException(EtcdError error) : Exception(error.Text)
{
    public EtcdError Error { get; } = error;
}
