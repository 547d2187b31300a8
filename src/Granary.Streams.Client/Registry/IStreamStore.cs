using Granary.Protos;
using Granary.Streams.Reading;
using Orleans.Runtime;

namespace Granary.Streams.Registry;

/// <summary>The streams' linearizable access to the store, with the permissions of the server.</summary>
internal interface IStreamStore
{
    /// <summary>False if this member's replica may have stopped receiving commits.</summary>
    bool HasLeader { get; }

    ReservedKeys Keys => ReservedKeys.Default;

    /// <summary>Times the probes of other silos.</summary>
    TimeProvider ProbeClock => TimeProvider.System;

    /// <summary>Whether another member's silo responds in time. It throws only if the token is canceled.</summary>
    Task<bool> Responds(SiloAddress silo, TimeSpan timeout, CancellationToken cancellationToken);

    /// <summary>Executes a txn, and retries it during a leader change. It may be executed more than once.</summary>
    Task<TxnResponse> Txn(TxnRequest request, CancellationToken cancellationToken);
}
