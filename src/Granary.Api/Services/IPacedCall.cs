namespace Granary.Api.Services;

/// <summary>A call whose transport sends a large response in chunks.</summary>
internal interface IPacedCall
{
    /// <summary>Sets the callback for each chunk that the client has accepted. It distinguishes a slow client from a stalled one.</summary>
    void OnProgress(Action callback);
}
