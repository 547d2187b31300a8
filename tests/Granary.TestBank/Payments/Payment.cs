using Orleans.Streams;

namespace Granary.TestBank.Payments;

[GenerateSerializer]
internal sealed record Payment([property: Id(0)] string Text)
{
    public const string Namespace = "payments";

    public static IAsyncStream<Payment> StreamOf(IStreamProvider queues, string account) => queues.GetStream<Payment>(Namespace, account);

    /// <summary>Makes a handler fail on a payment whose text starts with <c>held</c>, if <c>BANK_HOLDS</c> is set.</summary>
    public void ThrowIfHeld()
    {
        if (Text.StartsWith("held", StringComparison.Ordinal) && Environment.GetEnvironmentVariable("BANK_HOLDS") is not null)
        {
            throw new InvalidOperationException("The payment is held.");
        }
    }
}
