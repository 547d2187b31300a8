namespace Granary.Api.Services;

/// <summary>A call whose transport sends a large response in chunks.</summary>
internal interface IPacedCall
{
    /// <param name="flushBytes">Returns how much of a message the transport may hold before it waits for the client.</param>
    /// <param name="onProgress">Called for each chunk that the client has accepted. It tells a slow client from a stalled one.</param>
    void Pace(Func<int> flushBytes, Action onProgress);
}
