using Granary.Client;
using Granary.Orleans.Moving.Phases;
using Granary.Orleans.Storage;

namespace Granary.Orleans.Moving;

internal sealed class MoveStatus(IGranaryClient client, MoveKeys keys, MovedStorages storages) : IMoveStatus
{
    // Only a start without running silos reverses it.
    private volatile bool _isFinished;

    public async ValueTask<string?> Obstacle(CancellationToken cancellationToken)
    {
        if (_isFinished)
        {
            return null;
        }

        var progress = await MoveProgress.Read(client, keys, cancellationToken);
        var unfinished = storages.All.Where(storage => !progress.Has(keys.Finished(storage.Data))).ToList();
        if (unfinished is [])
        {
            _isFinished = true;
            return null;
        }

        var states = unfinished.Sum(storage => progress.Record.Of(storage.Data)?.Content?.Count ?? 0);
        var duration = states == 0 ? "" : $", which takes about {MoveDuration.Describe(MoveDuration.Of(states))} for {states} states";
        return $"states may still be in the old provider. Call GranaryMove.FinishAsync{duration}.";
    }
}
