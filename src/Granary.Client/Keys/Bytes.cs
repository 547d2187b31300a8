using System.Text;
using Google.Protobuf;

namespace Granary.Client;

/// <summary>
/// A key or a value. It converts implicitly from <see cref="string"/> (as UTF-8), <c>byte[]</c> and <see cref="ReadOnlyMemory{T}"/>. Arrays
/// and memory are not copied, so do not modify them afterwards.
/// </summary>
public readonly struct Bytes(ReadOnlyMemory<byte> memory) : IEquatable<Bytes>, IComparable<Bytes>
{
    /// <summary>The bytes as memory.</summary>
    public ReadOnlyMemory<byte> Memory => memory;

    /// <summary>The bytes as a span.</summary>
    public ReadOnlySpan<byte> Span => memory.Span;

    /// <summary>The number of bytes.</summary>
    public int Length => memory.Length;

    /// <summary>Whether the length is zero.</summary>
    public bool IsEmpty => memory.IsEmpty;

    /// <summary>Encodes text as UTF-8.</summary>
    public static implicit operator Bytes(string text) => FromString(text);

    /// <summary>Wraps an array without copying it.</summary>
    public static implicit operator Bytes(byte[] bytes)
    {
        ArgumentNullException.ThrowIfNull(bytes);
        return new Bytes(bytes.AsMemory());
    }

    /// <summary>Wraps memory without copying it.</summary>
    public static implicit operator Bytes(ReadOnlyMemory<byte> memory) => new(memory);

    /// <summary>Whether both contain the same bytes.</summary>
    public static bool operator ==(Bytes left, Bytes right) => left.Equals(right);

    /// <summary>Whether they differ in length or content.</summary>
    public static bool operator !=(Bytes left, Bytes right) => !left.Equals(right);

    /// <summary>Whether the left operand sorts before the right one.</summary>
    public static bool operator <(Bytes left, Bytes right) => left.CompareTo(right) < 0;

    /// <summary>Whether the left operand sorts before the right one or equals it.</summary>
    public static bool operator <=(Bytes left, Bytes right) => left.CompareTo(right) <= 0;

    /// <summary>Whether the left operand sorts after the right one.</summary>
    public static bool operator >(Bytes left, Bytes right) => left.CompareTo(right) > 0;

    /// <summary>Whether the left operand sorts after the right one or equals it.</summary>
    public static bool operator >=(Bytes left, Bytes right) => left.CompareTo(right) >= 0;

    /// <summary>Encodes text as UTF-8.</summary>
    public static Bytes FromString(string text)
    {
        ArgumentNullException.ThrowIfNull(text);
        return new Bytes(Encoding.UTF8.GetBytes(text));
    }

    /// <summary>Copies the bytes to a new array.</summary>
    public byte[] ToArray() => memory.ToArray();

    /// <summary>Compares byte by byte, which is the order of keys in the store.</summary>
    public int CompareTo(Bytes other) => Span.SequenceCompareTo(other.Span);

    /// <inheritdoc/>
    public bool Equals(Bytes other) => Span.SequenceEqual(other.Span);

    /// <inheritdoc/>
    public override bool Equals(object? obj) => obj is Bytes other && Equals(other);

    /// <inheritdoc/>
    public override int GetHashCode()
    {
        var hash = default(HashCode);
        hash.AddBytes(Span);
        return hash.ToHashCode();
    }

    /// <summary>Decodes the bytes as UTF-8. Invalid sequences are replaced by U+FFFD.</summary>
    public override string ToString() => Encoding.UTF8.GetString(Span);

    /// <summary>Returns the first key that sorts after this one.</summary>
    internal Bytes Successor() => (byte[])[.. Span, 0];

    /// <summary>Returns a copy with text appended.</summary>
    internal Bytes With(string text)
    {
        var bytes = new byte[memory.Length + Encoding.UTF8.GetByteCount(text)];
        Span.CopyTo(bytes);
        Encoding.UTF8.GetBytes(text, bytes.AsSpan(memory.Length));
        return bytes;
    }

    internal ByteString Wrapped => memory.IsEmpty ? ByteString.Empty : UnsafeByteOperations.UnsafeWrap(memory);

    internal static Bytes Of(ByteString bytes) => new(bytes.Memory);
}
