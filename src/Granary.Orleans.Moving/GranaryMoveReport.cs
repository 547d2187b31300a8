using System.Globalization;

namespace Granary.Orleans;

/// <summary>What a pass over the old grain storages has found. <see cref="ToString"/> returns all of it as text.</summary>
public sealed class GranaryMoveReport
{
    internal GranaryMoveReport()
    {
    }

    /// <summary>The number of states in the old storages that can be listed.</summary>
    public long Total => Moved + Changed + Abandoned + Remaining;

    /// <summary>How many of them Granary has and returns unchanged. In a dry run, how many would move.</summary>
    public long Moved { get; internal init; }

    /// <summary>How many of them their grains have taken over, and may have changed or cleared since.</summary>
    public long Changed { get; internal init; }

    /// <summary>How many of them cannot move, and are given up by <see cref="GranaryMoveOptions.Abandoned"/>.</summary>
    public long Abandoned { get; internal init; }

    /// <summary>How many of them cannot move, and keep the move from finishing.</summary>
    public long Remaining { get; internal init; }

    /// <summary>Why each of the first 10,000 remaining states cannot move, by its key in the old storage.</summary>
    public IReadOnlyDictionary<string, string> RemainingStates { get; internal init; } = new Dictionary<string, string>();

    /// <summary>What would fail or be lost, each with its remedy. It is empty if the move can finish.</summary>
    public IReadOnlyList<string> Problems { get; internal init; } = [];

    /// <summary>What the application must prepare for.</summary>
    public IReadOnlyList<string> Notes { get; internal init; } = [];

    /// <summary>Returns the counts, the problems and the notes, in lines.</summary>
    public override string ToString()
    {
        var counts = string.Create(
            CultureInfo.InvariantCulture,
            $"Old states: {Total}. Moved: {Moved}. Changed since: {Changed}. Abandoned: {Abandoned}. Remaining: {Remaining}.");
        var findings = Problems.Select(static one => $"Problem: {one}").Concat(Notes.Select(static one => $"Note: {one}"));
        return string.Join('\n', findings.Prepend(counts));
    }
}
