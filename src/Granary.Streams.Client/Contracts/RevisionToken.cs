using Newtonsoft.Json;
using Orleans.Streams;

namespace Granary.Streams;

/// <summary>A position in the commit stream. A subscription with this token receives its revision and all later ones.</summary>
[GenerateSerializer, Immutable, Alias("Granary.RevisionToken")]
public sealed class RevisionToken : StreamSequenceToken
{
    /// <summary>Creates the token of a revision.</summary>
    public RevisionToken(long revision) => SequenceNumber = revision;

    /// <summary>The revision.</summary>
    // Without JsonProperty, Orleans' default serializer for grain state would not use the protected setter.
    [Id(0), JsonProperty]
    public override long SequenceNumber { get; protected set; }

    /// <summary>Always 0, because a subscription starts at the beginning of a commit.</summary>
    public override int EventIndex
    {
        get => 0;
        protected set { }
    }

    /// <inheritdoc/>
    public override int CompareTo(StreamSequenceToken? other) => other is null ? 1 : SequenceNumber.CompareTo(other.SequenceNumber);

    /// <inheritdoc/>
    public override bool Equals(StreamSequenceToken? other) => other?.SequenceNumber == SequenceNumber;

    /// <inheritdoc/>
    public override bool Equals(object? obj) => Equals(obj as StreamSequenceToken);

    /// <inheritdoc/>
    public override int GetHashCode() => SequenceNumber.GetHashCode();

    /// <inheritdoc/>
    public override string ToString() => $"revision {SequenceNumber}";
}
