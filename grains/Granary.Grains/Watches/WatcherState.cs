namespace Granary.Grains.Watches;

internal enum WatcherState
{
    /// <summary>Not added to the hub yet.</summary>
    New,

    /// <summary>In the live group: it gets each commit as the stream delivers it.</summary>
    Synced,

    /// <summary>Lagging: it waits for, or takes part in, a catch-up pass.</summary>
    Unsynced,

    /// <summary>Lagging, and waiting for capacity in its send buffer, usually because its client is not reading.</summary>
    Stalled,

    /// <summary>Canceled: any work in progress for it is discarded.</summary>
    Gone,
}
