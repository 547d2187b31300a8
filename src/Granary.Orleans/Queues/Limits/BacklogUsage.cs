namespace Granary.Orleans.Queues.Limits;

/// <summary>The bytes of a backlog by stream and by namespace, and the rule that decides whether it takes more.</summary>
/// <remarks>
/// <para>
/// The rule is a dynamic threshold, as in the shared buffer of a network switch: a write must fit into the capacity even if the bytes of
/// its own namespace count twice, and those of its own stream several times. A stream or a subscriber class that does not drain is
/// therefore refused while the others still have room.
/// </para>
/// <para>
/// A handler that publishes must not be stopped by the backlog that it drains. Its capacity is larger than what outside producers can fill,
/// and grows with its depth, so the next handler of a chain has room that the previous one could not take. The capacities converge,
/// which bounds a cycle that multiplies its items.
/// </para>
/// </remarks>
internal sealed class BacklogUsage
{
    // The backlog never exceeds this multiple of its limit, except by the writes that were admitted concurrently.
    private const int MaxMultiple = 4;

    private const int OutsideCapacity = 3;
    private const int OutsideStreamWeight = 16;
    private const double HandlerCapacity = 6;
    private const int HandlerStreamWeight = 2;
    private const int DeadLetterCapacity = 2;
    private const double DueReserve = 0.1;

    private readonly Dictionary<uint, long> _ofNamespaces = [];
    private readonly Dictionary<uint, long> _ofStreams = [];

    public long Bytes { get; private set; }

    /// <summary>The part that never drains.</summary>
    public long DeadLetterBytes { get; private set; }

    public long BytesOfStream(Charge charge) => _ofStreams.GetValueOrDefault(charge.Stream);

    public void Add(Charge charge)
    {
        var bytes = charge.Bytes + (_ofStreams.ContainsKey(charge.Stream) ? 0 : Charge.BytesPerStream);
        Bytes += bytes;
        _ofNamespaces[charge.Namespace] = _ofNamespaces.GetValueOrDefault(charge.Namespace) + bytes;
        _ofStreams[charge.Stream] = BytesOfStream(charge) + charge.Bytes;
    }

    public void AddDeadLetter(Charge charge)
    {
        var before = Bytes;
        Add(charge);
        DeadLetterBytes += Bytes - before;
    }

    /// <remarks>The size of the write does not matter, so that a message that is larger than the limit is not refused forever.</remarks>
    public bool Admits(Charge charge, int depth, double limit)
    {
        var shared = Bytes + _ofNamespaces.GetValueOrDefault(charge.Namespace);
        if (depth == 0)
        {
            return Bytes < limit || shared + (OutsideStreamWeight * BytesOfStream(charge)) < OutsideCapacity * limit;
        }

        var capacity = (HandlerCapacity - (1.0 / depth)) * limit;
        return shared + (HandlerStreamWeight * BytesOfStream(charge)) < capacity && Bytes < capacity * MaxMultiple / HandlerCapacity;
    }

    /// <summary>A due item has been accepted, so it must move when the queues have drained, whatever else the store has.</summary>
    public bool HasReserveForDue(double limit) => Bytes - DeadLetterBytes < DueReserve * limit;

    /// <summary>Dead letters do not drain, so they stop before they would take the handlers' room.</summary>
    public bool AdmitsDeadLetter(double limit) => Bytes < DeadLetterCapacity * limit;
}
