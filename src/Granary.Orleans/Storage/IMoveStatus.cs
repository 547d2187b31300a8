namespace Granary.Orleans.Storage;

/// <summary>A service of a silo that moves in from another provider.</summary>
internal interface IMoveStatus
{
    const string Reason = "states may still be in the old provider. Move them all, and call GranaryMove.FinishAsync.";

    Task<bool> IsFinished(CancellationToken cancellationToken);
}
