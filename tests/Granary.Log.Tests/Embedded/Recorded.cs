using Granary.Log.Segments;

namespace Granary.Log.Tests.Embedded;

/// <summary>The bytes and layout of a log with three segments, the last of which is recycled.</summary>
internal sealed class Recorded
{
    // The directory's files, while they are known: a refusal changes none.
    private SortedDictionary<string, byte[]>? _files;

    private Recorded(SortedDictionary<string, byte[]> image, IReadOnlyList<byte[]> records, long after, int lastGroupRecords)
    {
        Image = image;
        Records = records;
        After = after;
        LastGroupRecords = lastGroupRecords;
        foreach (var (name, bytes) in image.Where(file => file.Key.EndsWith(".segment", StringComparison.Ordinal)))
        {
            Groups[name] = FindGroups(bytes);
        }

        var (last, groups) = (image[Groups.Keys.Max()!], Groups[Groups.Keys.Max()!]);
        Assert.True(last.AsSpan(groups[^1].End).ContainsAnyExcept((byte)0), "the last segment should be a recycled one");
    }

    public SortedDictionary<string, byte[]> Image { get; }

    public IReadOnlyList<byte[]> Records { get; }

    public long After { get; }

    public int LastGroupRecords { get; }

    /// <summary>For each segment, the groups written since it was last recycled, including the mark.</summary>
    public Dictionary<string, List<GroupExtent>> Groups { get; } = [];

    public static Recorded Make(LogDirectory directory, bool endedOrderly)
    {
        const int LastGroupRecords = 3;
        var random = new Random(7);
        var records = new List<byte[]>();
        long first;
        using (var log = OpenedLog.Open(directory))
        {
            // First recycles segments several times, so that all spares contain groups of this same log. A log that recycles before a new
            // spare is ready has fewer, and gets a blank one later.
            while (log.Log.LastIndex < 120)
            {
                log.Append(Payload.Of(random.Next(900), (int)log.Log.LastIndex + 1));
                Assert.True(SpinWait.SpinUntil(() => log.Log.ReadySpares > 0, Generous));
                log.Log.Recycle(log.Log.LastIndex);
            }

            var segments = 0;
            while (segments < 3)
            {
                log.Stage(Payload.Of(random.Next(500), (int)log.Log.LastIndex + 1));
                log.Stage(Payload.Of(random.Next(500), (int)log.Log.LastIndex + 2));
                log.Log.Flush();
                segments = directory.Segments.Count;
            }

            for (var i = 1; i <= LastGroupRecords; i++)
            {
                log.Stage(Payload.Of(random.Next(300), (int)log.Log.LastIndex + i));
            }

            log.Log.Flush();
            first = log.Log.FirstIndex;
            if (endedOrderly)
            {
                log.Log.Close();
            }
        }

        var image = directory.Read();
        using (var again = OpenedLog.Open(directory, first - 1))
        {
            records.AddRange(again.Replayed);
        }

        directory.Write(image);
        return new Recorded(image, records, first - 1, LastGroupRecords);
    }

    /// <summary>All offsets in use and some around them, plus a sample of the unused rest.</summary>
    public IEnumerable<int> OffsetsOfInterest(string name)
    {
        for (var offset = 0; offset < Image[name].Length; offset++)
        {
            var header = offset < 64;
            var groups = offset >= SegmentHeader.Bytes && offset < Groups[name][^1].End + 64;
            if (header || groups || offset % 61 == 0)
            {
                yield return offset;
            }
        }
    }

    /// <summary>Opens the log with one file changed, in a directory that holds its image, and puts the image back.</summary>
    public Outcome Open(LogDirectory directory, string changedName, byte[] changed)
    {
        // A log that opened may have left a spare that is not in the image.
        var before = _files ??= directory.Read();
        foreach (var (name, original) in Image.Where(file => Groups.ContainsKey(file.Key)))
        {
            var wanted = name == changedName ? changed : original;
            if (!wanted.AsSpan().SequenceEqual(before[name]))
            {
                directory.Write(name, before[name] = wanted);
            }
        }

        try
        {
            using var log = OpenedLog.Open(directory, After, FaultyFiles.NeverFlushed);
            _files = null;
            return Outcome.Of(this, log.Replayed);
        }
        catch (LogDamagedException e)
        {
            var now = directory.Read();
            Assert.True(before.Keys.SequenceEqual(now.Keys), "a file was added or removed");
            Assert.All(now, file => Assert.True(file.Value.AsSpan().SequenceEqual(before[file.Key])));
            return new Outcome(Outcome.Refused, Path.GetFileName(e.File), (int)e.Offset);
        }
    }

    private static List<GroupExtent> FindGroups(byte[] segment)
    {
        SegmentHeader.Read(segment, out var header);
        var index = header.FirstIndex;
        var offset = SegmentHeader.Bytes;
        var groups = new List<GroupExtent>();
        while (GroupHeader.TryRead(segment.AsSpan(offset), GroupHeader.Seed(header.LogId), segment.Length - offset, out var group)
            && group.FirstIndex == index && group.HasIntactBody(segment.AsSpan(offset), GroupHeader.Seed(header.LogId)))
        {
            var end = offset + (int)group.GroupBytes;
            groups.Add(new GroupExtent(offset, offset + GroupHeader.Bytes + group.BodyBytes, end, group.IsEndMark));
            index += group.Records;
            offset = end;
        }

        return groups;
    }

    /// <summary>A group has padding between the end of its body and its own end, which is never read.</summary>
    public sealed record GroupExtent(int Start, int BodyEnd, int End, bool IsEndMark);
}
