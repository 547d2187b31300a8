namespace Granary.Streams.Registry;

/// <summary>Passes the batches of one delivery to a grain that does not subscribe to a stream. A call that throws is repeated.</summary>
internal interface ISubscriberAdapter
{
    /// <summary>Is in the request context of an adapter's calls, which an application's call filter must not reject.</summary>
    const string ContextKey = "granary-delivery";

    /// <summary>Passes commits, the last of which may be continued in the next call.</summary>
    Task Deliver(IReadOnlyList<Commit> commits);

    /// <summary>Reports a gap with the current keys, and returns the revision at which they were read.</summary>
    Task<long> DeliverCurrent(bool isAfterReset, CancellationToken cancellationToken);
}
