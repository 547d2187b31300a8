using Google.Protobuf;
using Granary.Protos;

namespace Granary.Model;

/// <summary>One change in the history. A change without a key-value is a deletion.</summary>
public sealed record ModelEvent(long Revision, ByteString Key, KeyValue? KeyValue);
