using System.Globalization;
using System.Text;
using Granary.Files;

namespace Granary.Grains.Maintenance;

/// <summary>Records when the store reached its revisions, and keeps that record in a file across restarts.</summary>
/// <remarks>
/// An age counts only the time for which this member has run. Subscribers thus get the whole retention period after an outage, and a
/// wrong wall clock deletes no history. Each line of the file is a revision and its age in milliseconds.
/// </remarks>
internal sealed class RevisionSamples(TimeProvider time)
{
    private readonly long _start = time.GetTimestamp();

    // In ascending order. The times are relative to the start, so those of an earlier process are negative.
    private readonly List<(long Revision, TimeSpan At)> _samples = [];
    private bool _isFileEmpty = true;

    public TimeSpan Now => time.GetElapsedTime(_start);

    /// <summary>Records the current revision, and discards the samples that are compacted.</summary>
    public void Add(long revision, long compactedRevision)
    {
        if (_samples is not [.., var last] || last.Revision < revision)
        {
            _samples.Add((revision, Now));
        }

        _samples.RemoveAll(sample => sample.Revision <= compactedRevision);
    }

    /// <summary>Returns the latest revision of at least that age, or 0, and discards the earlier ones.</summary>
    public long LatestOlderThan(TimeSpan age)
    {
        var now = Now;
        var index = _samples.FindLastIndex(sample => now - sample.At >= age);
        if (index < 0)
        {
            return 0;
        }

        _samples.RemoveRange(0, index);
        return _samples[0].Revision;
    }

    /// <summary>Reads the file, except for revisions that the replica does not have.</summary>
    /// <exception cref="FormatException">The file is damaged. Nothing was loaded.</exception>
    public void Load(string path, long currentRevision)
    {
        if (File.Exists(path))
        {
            _isFileEmpty = false;
            var saved = File.ReadLines(path).Select(Parse).ToList();
            _samples.AddRange(saved.Where(sample => sample.Revision <= currentRevision));
        }
    }

    public void Save(string path)
    {
        // An idle store writes nothing.
        if (_samples.Count == 0 && _isFileEmpty)
        {
            return;
        }

        var text = new StringBuilder();
        var now = Now;
        foreach (var (revision, at) in _samples)
        {
            text.Append(CultureInfo.InvariantCulture, $"{revision} {(long)(now - at).TotalMilliseconds}\n");
        }

        DurableFiles.Replace(path, Encoding.ASCII.GetBytes(text.ToString()));
        _isFileEmpty = _samples.Count == 0;
    }

    private static (long Revision, TimeSpan At) Parse(string line)
    {
        if (line.Split(' ') is [var first, var second]
            && long.TryParse(first, NumberStyles.None, CultureInfo.InvariantCulture, out var revision)
            && long.TryParse(second, NumberStyles.None, CultureInfo.InvariantCulture, out var age)
            && age < TimeSpan.MaxValue.TotalMilliseconds / 2)
        {
            return (revision, -TimeSpan.FromMilliseconds(age));
        }

        throw new FormatException("A line is not a revision and its age.");
    }
}
