namespace Granary.Grains.KeyRanges;

/// <summary>A silo's memory budget for large responses, as far as a <see cref="ResponseReservation"/> depends on it.</summary>
public interface IResponseBudget
{
    /// <summary>Releases a reservation's memory for good.</summary>
    void Release(ResponseReservation reservation);
}
