namespace Granary.TestSupport;

/// <summary>The test tier of this run. The quick tier is the default; <c>tests/run --full</c> selects the full tier.</summary>
internal static class Tier
{
    /// <summary>The name of the trait that takes a test out of the quick tier: <c>[Trait(Tier.Name, Tier.Full)]</c>.</summary>
    public const string Name = "tier";

    /// <summary>Only the full tier runs the test.</summary>
    public const string Full = "full";

    /// <summary>The full tier and CI's pass on the native server run the test. On the runtime its processes cost too much.</summary>
    public const string Native = "native";

    private const string Variable = "GRANARY_TEST_TIER";

    private static readonly string[] Later = Environment.GetEnvironmentVariable(Variable) switch
    {
        null or "" or "quick" => [Native, Full],
        Native => [Full],
        Full => [],
        var other => throw new InvalidOperationException($"{Variable} is '{other}': it can be 'quick', 'native' or 'full'."),
    };

    public static bool IsFull => Later.Length == 0;

    /// <summary>Whether this run's tier has a test with these traits.</summary>
    public static bool Includes(IReadOnlyDictionary<string, IReadOnlyCollection<string>> traits) =>
        !traits.GetValueOrDefault(Name, []).Intersect(Later).Any();

    /// <summary>A number of repetitions or a data size that differs by tier.</summary>
    public static int Count(int quick, int full) => IsFull ? full : quick;

    /// <summary>A number that differs by tier, unless an environment variable sets it.</summary>
    public static int Count(int quick, int full, string variable) => Environment.GetEnvironmentVariable(variable) switch
    {
        null or "" => Count(quick, full),
        var text when int.TryParse(text, System.Globalization.CultureInfo.InvariantCulture, out var count) && count > 0 => count,
        var text => throw new InvalidOperationException($"{variable} is '{text}': it must be a positive whole number."),
    };
}
