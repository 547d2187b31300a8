using Granary.Protos;

namespace Granary.Api.Services;

/// <summary>A transport cannot send a revision's events as one response, and has sent none of them.</summary>
internal sealed class WatchResponseTooLargeException(string message) : Exception(message)
{
    public static void ThrowIfAbove(long bytes, long limit, Event last)
    {
        if (bytes > limit)
        {
            throw new WatchResponseTooLargeException(
                $"granary: the events of revision {last.Kv.ModRevision} exceed the {limit} bytes of one response: " +
                "watch with fragments or without prev_kv, or list the keys again");
        }
    }
}
