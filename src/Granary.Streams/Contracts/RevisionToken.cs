using Newtonsoft.Json;
using Orleans.Streams;

namespace Granary.Streams;

/// <summary>A position in the commit stream. A subscription with this token receives its revision and all later ones.</summary>
[GenerateSerializer, Immutable, Alias("Granary.RevisionToken")]
public sealed class RevisionToken : StreamSequenceToken
{
    public RevisionToken(long revision) => SequenceNumber = revision;

    // Without JsonProperty, Orleans' default serializer for grain state would not use the protected setter.
    [Id(0), JsonProperty]
    public override long SequenceNumber { get; protected set; }

    // A subscription always starts at the beginning of a commit.
    public override int EventIndex
    {
        get => 0;
        protected set { }
    }

    public override int CompareTo(StreamSequenceToken? other) => other is null ? 1 : SequenceNumber.CompareTo(other.SequenceNumber);

    public override bool Equals(StreamSequenceToken? other) => other?.SequenceNumber == SequenceNumber;

    public override bool Equals(object? obj) => Equals(obj as StreamSequenceToken);

    public override int GetHashCode() => SequenceNumber.GetHashCode();

    public override string ToString() => $"revision {SequenceNumber}";
}
