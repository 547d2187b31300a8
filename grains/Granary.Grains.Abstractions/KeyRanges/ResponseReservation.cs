using Granary.Mvcc.Errors;

namespace Granary.Grains.KeyRanges;

/// <summary>
/// One call's reservation in its silo's response budget, which is empty while the response is small. The caller creates it, passes it to
/// the reading grain on its own silo, and disposes it when the response has been sent or is no longer needed.
/// </summary>
/// <remarks>It is passed by reference and is never serialized, but Orleans requires a serializable definition.</remarks>
[GenerateSerializer, Immutable, Alias("Granary.AnswerShare")]
public sealed class ResponseReservation : IDisposable
{
    /// <summary>A response of at most this many bytes needs no reservation.</summary>
    public const long SmallBytes = 1 << 20;

    [NonSerialized]
    internal readonly int Copies;

    // Only the budget changes the following fields, under its lock. This one counts all copies that have not been sent.
    [Id(0)]
    internal long ChargedBytes;

    // The largest size that has been asked for.
    [NonSerialized]
    internal long Bytes;

    [NonSerialized]
    internal bool IsReading;

    [NonSerialized]
    internal bool IsPassing;

    [NonSerialized]
    internal bool IsDisposed;

    [NonSerialized]
    private readonly IResponseBudget _budget;

    /// <param name="budget">The budget from which memory is reserved.</param>
    /// <param name="copies">The copies of the response in memory while it is sent: normally the key-values and their encoding.</param>
    public ResponseReservation(IResponseBudget budget, int copies = 2)
    {
        _budget = budget;
        Copies = copies;
    }

    /// <summary>Receives the encoded key-values of a large range response; null if they belong in the response object.</summary>
    [field: NonSerialized]
    public ResponseChunks? EncodedKeyValues { get; init; }

    /// <summary>Whether the response is large and has been admitted to the budget.</summary>
    public bool IsTaken => Interlocked.Read(ref ChargedBytes) > 0;

    /// <summary>Reports the response's size so far.</summary>
    /// <exception cref="RetryException">There is no memory. The caller calls <see cref="WaitForMemory"/>, and reads again.</exception>
    /// <exception cref="OperationCanceledException">The response is no longer needed.</exception>
    public void Reserve(long bytes)
    {
        if (bytes > SmallBytes && !_budget.TryGrow(this, Math.Max(bytes, EncodedKeyValues?.HeldBytes ?? 0)))
        {
            EncodedKeyValues?.Clear();
            throw new RetryException(RetryReason.NoMemory);
        }
    }

    /// <summary>Creates a callback for one read of the response, which passes each additional part to <see cref="Reserve"/>.</summary>
    public Action<long> NewCounter()
    {
        var bytes = 0L;
        return more => Reserve(bytes += more);
    }

    /// <summary>Waits until the size that <see cref="Reserve"/> has rejected is reserved.</summary>
    /// <exception cref="EtcdException">Too many responses are already waiting.</exception>
    public Task WaitForMemory(CancellationToken cancellationToken) => _budget.WaitForMemory(this, cancellationToken);

    /// <summary>Reports that the response has been read, so that another read may start.</summary>
    public void EndReading()
    {
        if (IsTaken)
        {
            _budget.EndReading(this);
        }
    }

    /// <summary>Releases the memory of a part that has been sent.</summary>
    public void ReleaseSent(long bytes) => _budget.ReleaseSent(this, bytes);

    public void Dispose() => _budget.Release(this);
}
