namespace Granary.Orleans.Serialization;

/// <summary>Keeps what one write or read has computed for an object.</summary>
internal sealed class Memos
{
    private readonly Dictionary<object, object> _results = new(ReferenceEqualityComparer.Instance);

    public TResult Of<TOwner, TResult>(TOwner owner, Func<TOwner, TResult> compute)
        where TOwner : class
        where TResult : class
    {
        if (!_results.TryGetValue(owner, out var result))
        {
            _results[owner] = result = compute(owner);
        }

        return (TResult)result;
    }
}
