using Google.Protobuf;
using Granary.Protos;

namespace Granary.Server.Import;

/// <summary>Where two keyspaces differ at a key.</summary>
/// <param name="Key">The key.</param>
/// <param name="Source">The source's key-value, or null if only the target has the key.</param>
internal readonly record struct KeyValueDifference(ByteString Key, KeyValue? Source);
