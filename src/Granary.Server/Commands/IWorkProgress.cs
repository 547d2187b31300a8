namespace Granary.Server.Commands;

/// <summary>Reports the progress of a long operation.</summary>
internal interface IWorkProgress
{
    /// <summary>Starts a phase. The returned callback receives the amount done since its previous call, in the unit of the total.</summary>
    Action<long> Begin(string what, long total);
}
