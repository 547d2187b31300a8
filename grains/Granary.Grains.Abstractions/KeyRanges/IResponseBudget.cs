namespace Granary.Grains.KeyRanges;

/// <summary>A silo's memory budget for large responses. <see cref="ResponseReservation"/> describes the operations.</summary>
public interface IResponseBudget
{
    /// <summary>Returns false if there is no memory. The reservation is then empty.</summary>
    bool TryGrow(ResponseReservation reservation, long bytes);

    Task WaitForMemory(ResponseReservation reservation, CancellationToken cancellationToken);

    void EndReading(ResponseReservation reservation);

    void ReleaseSent(ResponseReservation reservation, long bytes);

    void Release(ResponseReservation reservation);
}
