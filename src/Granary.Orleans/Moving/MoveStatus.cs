using Granary.Client;
using Granary.Orleans.Storage;

namespace Granary.Orleans.Moving;

internal sealed class MoveStatus(IGranaryClient client, MoveKeys keys) : IMoveStatus
{
    public async Task<bool> IsFinished(CancellationToken cancellationToken) =>
        await client.GetAsync(keys.Finished, cancellationToken) is not null;
}
