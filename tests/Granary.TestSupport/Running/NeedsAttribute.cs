using Xunit.v3;

namespace Granary.TestSupport;

/// <summary>Declares what a test needs besides the .NET SDK. The test is left out if any of it is missing.</summary>
/// <remarks>A theory's row also declares the needs that its enum arguments name, such as <see cref="Product.Etcd"/>.</remarks>
[AttributeUsage(AttributeTargets.Assembly | AttributeTargets.Class | AttributeTargets.Method, AllowMultiple = true)]
public sealed class NeedsAttribute(params Need[] needs) : Attribute, ITraitAttribute
{
    /// <summary>The trait with which one row of a theory can declare a need.</summary>
    public const string Trait = "needs";

    /// <summary>An environment variable without which the test does not have these needs.</summary>
    public string? WhenSet { get; set; }

    public IReadOnlyCollection<KeyValuePair<string, string>> GetTraits()
    {
        var applies = WhenSet is null || Environment.GetEnvironmentVariable(WhenSet) is { Length: > 0 };
        return applies ? [.. needs.Select(static need => KeyValuePair.Create(Trait, need.ToString()))] : [];
    }
}
