using System.Diagnostics.CodeAnalysis;
using Granary.Client.Connections;

namespace Granary.Orleans.Server.Stores;

/// <summary>The way of the application's calls for some time: to the replica of this process, or through another instance.</summary>
/// <param name="silo">The other instance's silo; null for this process.</param>
/// <param name="relayed">The transport through that silo; null for this process.</param>
[SuppressMessage("Design", "CA1001", Justification = "Calls may use the token at any time, and its source has no timer.")]
internal sealed class CallRoute(SiloAddress? silo = null, ICalls? relayed = null)
{
    private readonly CancellationTokenSource _replaced = new();

    public SiloAddress? Silo => silo;

    public ICalls? Relayed => relayed;

    public bool IsLocal => silo is null;

    /// <summary>Canceled when another route has become the current one.</summary>
    public CancellationToken Replaced => _replaced.Token;

    public Task MarkReplaced() => _replaced.CancelAsync();
}
