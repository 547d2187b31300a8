using Granary.Client;
using Granary.Orleans.Storage;

namespace Granary.Orleans.Moving;

internal sealed class MoveStatus(IGranaryClient client, MoveKeys keys) : IMoveStatus
{
    public async ValueTask<string?> Obstacle(CancellationToken cancellationToken) =>
        await client.GetAsync(keys.Finished, cancellationToken) is null
            ? "states may still be in the old provider. Move them all, and call GranaryMove.FinishAsync."
            : null;
}
