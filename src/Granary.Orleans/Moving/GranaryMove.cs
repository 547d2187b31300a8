using Granary.Client;
using Granary.Orleans.Moving;
using Granary.Orleans.Storage;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans.Runtime;

namespace Granary.Orleans;

/// <summary>Moves the states that no grain reads, and finishes the move. <c>MoveToGranary()</c> registers this service.</summary>
public sealed class GranaryMove
{
    private readonly IGranaryClient _client;
    private readonly MoveKeys _keys;
    private readonly DeclaredStates _declared;
    private readonly MovedStorages _storages;
    private readonly ILogger _logger;

    internal GranaryMove(IServiceProvider services)
    {
        _client = services.GetRequiredService<IGranaryClient>();
        _keys = services.GetRequiredService<MoveKeys>();
        _declared = services.GetRequiredService<DeclaredStates>();
        _storages = services.GetRequiredService<MovedStorages>();
        _logger = services.GetRequiredService<ILogger<GranaryMove>>();
    }

    /// <summary>
    /// Moves the states that the grains' classes declare, without activating the grains, and logs its progress. The application can serve
    /// meanwhile. To resume, call it again: states that have moved are skipped.
    /// </summary>
    /// <param name="grains">The IDs of the grains. Those that have no state in the old provider are skipped.</param>
    /// <param name="cancellationToken">A token that cancels the move.</param>
    /// <returns>The number of grains of which this call has moved a state.</returns>
    /// <exception cref="InvalidOperationException">Some grains have failed. The message names them, and others may have moved.</exception>
    public Task<long> MoveAsync(IAsyncEnumerable<GrainId> grains, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(grains);
        return new BulkCopy("Moving grains to Granary", _logger).Run(grains, Move, cancellationToken);
    }

    /// <summary>
    /// Stops all silos from reading the old grain storages, so states that have not moved are left behind. Silos without
    /// <c>MoveToGranary()</c> may join afterwards.
    /// </summary>
    /// <param name="cancellationToken">A token that cancels the request.</param>
    public Task FinishAsync(CancellationToken cancellationToken = default) =>
        _client.PutAsync(_keys.Finished, default, cancellationToken: cancellationToken);

    private async Task<bool> Move(GrainId grain, CancellationToken cancellationToken)
    {
        var states = _declared.Of(grain);
        if (states.Length == 0)
        {
            throw new InvalidOperationException("No grain class of this silo declares its state. Call the grain instead, or leave it out.");
        }

        var hasMoved = false;
        foreach (var state in states)
        {
            if (_storages.Moving(state.Storage) is { } storage)
            {
                var move = typeof(MovingGrainStorage).GetMethod(nameof(storage.Move))!.MakeGenericMethod(state.Type);
                hasMoved |= await (Task<bool>)move.Invoke(storage, [state.Name, grain, cancellationToken])!;
            }
        }

        return hasMoved;
    }
}
