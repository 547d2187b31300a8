using System.Buffers;

namespace Granary.Grains.KeyRanges;

/// <summary>
/// One call's reservation in its silo's response budget, which is empty while the response is small. The caller creates it, passes it to
/// the reading grain on its own silo, and disposes it when the response has been sent or is no longer needed.
/// </summary>
/// <remarks>This type is only the argument of grain calls. Its operations are in <c>ResponseReservationExtensions</c>, with the budget.</remarks>
[GenerateSerializer, Immutable, Alias("Granary.AnswerShare")]
public sealed class ResponseReservation : IDisposable
{
    [NonSerialized]
    internal readonly IResponseBudget Budget;

    [NonSerialized]
    internal readonly int Copies;

    [NonSerialized]
    internal readonly IBufferWriter<byte>? KeyValues;

    // Only the budget changes the following fields, under its lock. A reservation is passed by reference to a grain on this silo and is
    // never serialized, but Orleans requires a serializable definition.
    [Id(0)]
    internal long Bytes;

    [NonSerialized]
    internal int ReadingWeight;

    [NonSerialized]
    internal bool IsPage;

    [NonSerialized]
    internal bool IsDisposed;

    /// <param name="budget">The budget from which memory is reserved.</param>
    /// <param name="copies">The number of copies of the response in memory while it is sent: normally two, the key-values and the encoded
    /// message.</param>
    public ResponseReservation(IResponseBudget budget, int copies = 2)
        : this(budget, copies, keyValues: null)
    {
    }

    internal ResponseReservation(IResponseBudget budget, int copies, IBufferWriter<byte>? keyValues) =>
        (Budget, Copies, KeyValues) = (budget, copies, keyValues);

    public void Dispose() => Budget.Release(this);
}
