namespace Granary.Orleans.Storage;

/// <summary>A service of a silo that moves in from another provider.</summary>
internal interface IMoveStatus
{
    /// <summary>Returns why Granary may lack states, in words that follow "because"; null once the move is finished.</summary>
    ValueTask<string?> Obstacle(CancellationToken cancellationToken);
}
