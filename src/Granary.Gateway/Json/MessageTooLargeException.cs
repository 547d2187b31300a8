namespace Granary.Gateway.Json;

/// <summary>A message in the body exceeds the size limit.</summary>
internal sealed class MessageTooLargeException(long sizeBytes) : Exception
{
    /// <summary>The number of bytes seen so far.</summary>
    public long SizeBytes => sizeBytes;
}
