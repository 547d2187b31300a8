namespace Granary.Conformance.Tests;

/// <summary>Marks a test of a feature that named stores lack. <c>tests/run</c> leaves it out with GRANARY_TEST_STORE=named.</summary>
internal static class StoreTrait
{
    public const string Name = "store";

    public const string Default = "default";
}
