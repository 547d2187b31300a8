using System.Text.Json;

namespace Granary.Gateway;

/// <summary>Writes JSON strings of any length to a <see cref="PacedWriter"/>.</summary>
internal static class PacedJson
{
    /// <param name="writer">A writer over the target.</param>
    /// <param name="target">The target.</param>
    /// <param name="bytes">The string's content.</param>
    /// <param name="asBase64">False if the content is UTF-8 text.</param>
    public static async ValueTask WriteInChunks(this Utf8JsonWriter writer, PacedWriter target, ReadOnlyMemory<byte> bytes, bool asBase64)
    {
        do
        {
            var chunk = bytes[..Math.Min(bytes.Length, PacedWriter.ChunkBytes)];
            bytes = bytes[chunk.Length..];
            if (asBase64)
            {
                writer.WriteBase64StringSegment(chunk.Span, isFinalSegment: bytes.IsEmpty);
            }
            else
            {
                writer.WriteStringValueSegment(chunk.Span, isFinalSegment: bytes.IsEmpty);
            }

            writer.Flush();
            await target.SendIfFull();
        }
        while (!bytes.IsEmpty);
    }
}
