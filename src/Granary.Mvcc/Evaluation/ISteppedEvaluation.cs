namespace Granary.Mvcc.Evaluation;

/// <summary>A read that proceeds in bounded steps, between which it can be canceled or move to another thread.</summary>
public interface ISteppedEvaluation : IDisposable
{
    /// <summary>Scans up to <paramref name="maxEntries"/> more entries, live or not. Returns true when the read is complete.</summary>
    bool Step(int maxEntries);
}
