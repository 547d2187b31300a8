namespace Granary.Settings;

/// <summary>Finds the name that a misspelled command, flag or setting most likely stands for.</summary>
internal static class Spelling
{
    /// <summary>Returns the closest of the known names, or null if none is close.</summary>
    public static string? Closest(string typed, IEnumerable<string> known)
    {
        var normalized = typed.TrimStart('-').ToLowerInvariant().Replace('_', '-');
        var tolerance = Math.Clamp(normalized.Length / 3, 1, 3);
        return known
            .Select(name => (Name: name, Bare: name.TrimStart('-')))
            .Where(candidate => Math.Abs(candidate.Bare.Length - normalized.Length) <= tolerance)
            .Select(candidate => (candidate.Name, Distance: Distance(normalized, candidate.Bare)))
            .Where(candidate => candidate.Distance <= tolerance && candidate.Distance < normalized.Length)
            .OrderBy(static candidate => candidate.Distance)
            .Select(static candidate => candidate.Name)
            .FirstOrDefault();
    }

    // The edit distance, in which swapping two adjacent letters counts as one edit.
    private static int Distance(string left, string right)
    {
        var edits = new int[left.Length + 1, right.Length + 1];
        for (var i = 0; i <= left.Length; i++)
        {
            for (var j = 0; j <= right.Length; j++)
            {
                edits[i, j] = i == 0 || j == 0
                    ? i + j
                    : Math.Min(Math.Min(edits[i - 1, j], edits[i, j - 1]) + 1, edits[i - 1, j - 1] + (left[i - 1] == right[j - 1] ? 0 : 1));
                if (i > 1 && j > 1 && left[i - 1] == right[j - 2] && left[i - 2] == right[j - 1])
                {
                    edits[i, j] = Math.Min(edits[i, j], edits[i - 2, j - 2] + 1);
                }
            }
        }

        return edits[left.Length, right.Length];
    }
}
