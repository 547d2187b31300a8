using System.Security.Cryptography;
using Orleans.Runtime;

namespace Granary.Streams.Registry;

/// <summary>A grain's subscription to a stream.</summary>
/// <param name="Epoch">
/// The revision at which the subscription was created or last resumed with a token. Progress in an earlier epoch does not count. An
/// implicit subscription has epoch 0.
/// </param>
/// <param name="Start">The first revision to deliver in this epoch.</param>
internal sealed record Subscription(Guid Id, GrainId Grain, StreamId Stream, long Epoch = 0, long Start = 0)
{
    /// <summary>A hash of a grain and a stream. It is the ID of an implicit subscription, and in the keys of explicit ones.</summary>
    public static Guid Hash(GrainId grain, StreamId stream) =>
        new(SHA256.HashData([.. SHA256.HashData(grain.Key.AsSpan()), .. stream.FullKey.Span]).AsSpan(0, 16), bigEndian: true);
}
