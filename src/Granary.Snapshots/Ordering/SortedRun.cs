namespace Granary.Snapshots.Ordering;

/// <summary>The location of the records and the index of one run, which is sorted by revision and sub-revision.</summary>
internal readonly record struct SortedRun(Spool Data, long DataStart, long DataEnd, Spool Index, long IndexStart, long Count);
