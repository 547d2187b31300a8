namespace Granary.TestShop.Web;

/// <summary>Makes the subscribers of queue streams fail while <c>SHOP_HOLDS</c> is set, so that a fixture has a backlog.</summary>
internal static class DeliveryHold
{
    private static readonly bool IsSet = Environment.GetEnvironmentVariable("SHOP_HOLDS") is not null;

    public static void ThrowIfSet()
    {
        if (IsSet)
        {
            throw new InvalidOperationException("Deliveries are held.");
        }
    }
}
