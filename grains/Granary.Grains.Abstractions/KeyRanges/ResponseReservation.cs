using Granary.Mvcc.Errors;

namespace Granary.Grains.KeyRanges;

/// <summary>
/// One call's reservation in an <see cref="ResponseBudget"/>, which is empty while the response is small. The caller creates it, passes it to
/// the reading grain on its own silo, and disposes it when the response has been sent or is no longer needed.
/// </summary>
[GenerateSerializer, Immutable, Alias("Granary.AnswerShare")]
public sealed class ResponseReservation : IDisposable
{
    [NonSerialized]
    private readonly ResponseBudget _budget;

    [NonSerialized]
    private readonly ResponseChunks? _keyValues;

    /// <param name="budget">The budget from which memory is reserved.</param>
    /// <param name="copies">The number of copies of the response in memory while it is sent: normally two, the key-values and the encoded
    /// message.</param>
    public ResponseReservation(ResponseBudget budget, int copies = 2)
        : this(budget, copies, keyValues: null)
    {
    }

    private ResponseReservation(ResponseBudget budget, int copies, ResponseChunks? keyValues) => (_budget, Copies, _keyValues) = (budget, copies, keyValues);

    [NonSerialized]
    internal readonly int Copies;

    // Only the budget changes the following fields, under its lock. A reservation is passed by reference to a grain on this silo and is
    // never serialized, but Orleans requires a serializable definition.
    [Id(0)]
    internal long Bytes;

    [NonSerialized]
    internal bool IsReading;

    [NonSerialized]
    internal bool IsDisposed;

    /// <summary>Receives the encoded key-values of a large range response; null if they belong in the response object.</summary>
    public ResponseChunks? Pairs => _keyValues;

    /// <summary>
    /// Creates the reservation for a range whose key-values, if there are many, are encoded for sending as they are read.
    /// </summary>
    public static ResponseReservation OfKeyValues(ResponseBudget budget) => new(budget, copies: 1, new ResponseChunks(budget));

    /// <summary>Creates a buffer for the encoded response.</summary>
    public ResponseChunks NewChunks() => new(_budget);

    /// <summary>Whether the response is large and has been admitted to the budget.</summary>
    public bool IsTaken => Interlocked.Read(ref Bytes) > 0;

    /// <summary>
    /// Returns true if a large response is admitted now or already was. Otherwise <see cref="Take"/> waits for admission.
    /// </summary>
    public bool TryTake() => _budget.TryAdmit(this);

    /// <summary>Waits until a large response is admitted to the budget.</summary>
    /// <exception cref="EtcdException">Too many responses are already waiting.</exception>
    /// <exception cref="OperationCanceledException">The caller canceled the request.</exception>
    public Task Take(CancellationToken cancellationToken) => _budget.WaitForAdmission(this, cancellationToken);

    /// <summary>
    /// Reports the response's size so far. Returns false if it is large and the budget is exhausted. The partial response must then be discarded
    /// while the caller waits (<see cref="Take"/>), and read again from scratch.
    /// </summary>
    /// <exception cref="OperationCanceledException">The response is no longer needed.</exception>
    public bool TryGrowTo(long bytes)
    {
        if (bytes > ResponseBudget.SmallBytes && !TryTake())
        {
            return false;
        }

        GrowTo(bytes);
        return true;
    }

    /// <summary>
    /// Creates a callback for one read of the response, which receives the size of each additional part. It throws a
    /// <see cref="BudgetExhaustedException"/> where <see cref="TryGrowTo"/> returns false.
    /// </summary>
    public Action<long> NewCounter()
    {
        var bytes = 0L;
        return more =>
        {
            if (!TryGrowTo(bytes += more))
            {
                throw new BudgetExhaustedException();
            }
        };
    }

    /// <summary>Reports the response's size so far.</summary>
    /// <exception cref="OperationCanceledException">The response is no longer needed.</exception>
    public void GrowTo(long bytes) => _budget.Grow(this, bytes);

    /// <summary>Reports that the response has been read, so that another read may start.</summary>
    public void EndReading() => _budget.EndReading(this);

    public void Dispose() => _budget.Release(this);
}
