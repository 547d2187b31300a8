using Google.Protobuf;

namespace Granary.Grains.Usage;

/// <summary>A sampled write to a range. Its keys are cut off if they are long.</summary>
/// <param name="First">The lowest key that it names.</param>
/// <param name="End">The key after the highest one; null if it has no upper bound.</param>
/// <param name="Cost">The time that its evaluation took.</param>
/// <param name="Timestamp">The stopwatch timestamp of its evaluation.</param>
internal sealed record WriteSample(ByteString First, ByteString? End, TimeSpan Cost, long Timestamp);
