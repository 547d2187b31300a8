using Granary.Protos;

namespace Granary.Client;

/// <summary>The result of a transaction.</summary>
/// <param name="Revision">The revision of the store after the transaction, which is also the revision of its writes.</param>
/// <param name="HasSucceeded">Whether all conditions held.</param>
/// <param name="Results">The results of the operations that were applied, in order.</param>
public sealed record TxnResult(long Revision, bool HasSucceeded, IReadOnlyList<OperationResult> Results)
{
    internal static TxnResult Of(TxnResponse response) =>
        new(response.Header?.Revision ?? 0, response.Succeeded, [.. response.Responses.Select(OperationResult.Of)]);
}
