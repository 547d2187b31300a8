using Google.Protobuf;

namespace Granary.Mvcc.Keys;

/// <summary>Adds or removes the range boundary at a key.</summary>
/// <param name="Key">The first key after the boundary.</param>
/// <param name="IsSplit">True to add the boundary, false to remove it.</param>
/// <param name="IsAutomatic">Whether the server made the decision. An operator's split pins its boundary, and only an operator removes a pinned one.</param>
public sealed record RangeChange(ByteString Key, bool IsSplit, bool IsAutomatic);
