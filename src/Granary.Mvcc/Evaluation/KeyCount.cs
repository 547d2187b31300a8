using Google.Protobuf;
using Granary.Mvcc.Keys;

namespace Granary.Mvcc.Evaluation;

/// <summary>What a view knows about the number of keys in a range without scanning it.</summary>
/// <param name="Count">Keys in those parts of the range that are counted.</param>
/// <param name="Uncounted">The other parts, in key order.</param>
public readonly record struct KeyCount(long Count, IReadOnlyList<KeyRange> Uncounted);

/// <summary>A part of a range that was counted.</summary>
/// <param name="Start">The part's first key. It ends where the next part starts, or at the end of the range.</param>
/// <param name="Count">The number of keys in the part.</param>
public readonly record struct CountedPart(ByteString Start, int Count);
