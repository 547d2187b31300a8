using System.Buffers.Binary;

namespace Granary.Protos;

/// <summary>The layout of <see cref="TxnRequest.Writes"/>. It is a wire format between releases.</summary>
/// <remarks>
/// Each write has the numbers of its conditions and of its operations as two bytes each, and then an entry for each of them. An entry has
/// an <see cref="EntryHead"/>, and then its key, its range end and its value. Numbers are little-endian.
/// </remarks>
internal static class BatchFormat
{
    public const int WriteHeadBytes = 4;
    public const int EntryHeadBytes = 22;

    /// <summary>The kind of a condition is its target.</summary>
    public const byte Put = 16;

    public const byte Delete = 17;
}

/// <param name="Kind">A condition's target, <see cref="BatchFormat.Put"/> or <see cref="BatchFormat.Delete"/>.</param>
/// <param name="Result">A condition's operator.</param>
/// <param name="KeyBytes">The length of the key.</param>
/// <param name="EndBytes">The length of the range end.</param>
/// <param name="ValueBytes">The length of the value.</param>
/// <param name="Number">A condition's operand, or a put's lease.</param>
internal readonly record struct EntryHead(byte Kind, byte Result, uint KeyBytes, uint EndBytes, uint ValueBytes, long Number)
{
    public static EntryHead Read(ReadOnlySpan<byte> source) => new(
        source[0], source[1], BinaryPrimitives.ReadUInt32LittleEndian(source[2..]), BinaryPrimitives.ReadUInt32LittleEndian(source[6..]),
        BinaryPrimitives.ReadUInt32LittleEndian(source[10..]), BinaryPrimitives.ReadInt64LittleEndian(source[14..]));

    public void Write(Span<byte> target)
    {
        (target[0], target[1]) = (Kind, Result);
        BinaryPrimitives.WriteUInt32LittleEndian(target[2..], KeyBytes);
        BinaryPrimitives.WriteUInt32LittleEndian(target[6..], EndBytes);
        BinaryPrimitives.WriteUInt32LittleEndian(target[10..], ValueBytes);
        BinaryPrimitives.WriteInt64LittleEndian(target[14..], Number);
    }
}
