using Google.Protobuf;

namespace Granary.Storage.Usage;

/// <summary>A change of a key's entry among the store's current versions. A size is the length of key and value, or 0 if there is no such version.</summary>
/// <param name="Key">The key.</param>
/// <param name="BytesBefore">The size of the superseded version.</param>
/// <param name="ModRevisionBefore">Its mod revision.</param>
/// <param name="BytesAfter">The size of the new version.</param>
/// <param name="Revision">The revision of the change.</param>
internal readonly record struct VersionChange(ByteString Key, int BytesBefore, long ModRevisionBefore, int BytesAfter, long Revision);
