using System.Globalization;
using System.Runtime.CompilerServices;
using CsCheck;

namespace Granary.TestSupport;

/// <summary>The seeds of random tests: fixed in the quick tier, so that its result is repeatable, and new in the full tier.</summary>
internal static class Seeds
{
    private const string Variable = "GRANARY_SEED";

    /// <summary>Returns the seed of a test, which is below 2^30, and writes it to the test's output.</summary>
    /// <param name="variable">The variable that sets it for this test. GRANARY_SEED sets it for all tests.</param>
    /// <param name="test">The name from which the quick tier derives it.</param>
    public static int Next(string variable = Variable, [CallerMemberName] string test = "")
    {
        var seed = Given(variable) ?? Given(Variable) ?? (Tier.IsFull ? Random.Shared.Next(1 << 30) : HashOf(test));
        TestContext.Current.TestOutputHelper?.WriteLine($"{variable}={seed}");
        return seed;
    }

    /// <summary>Makes a property test's cases the same in each run of the quick tier. Call it directly before Sample.</summary>
    /// <remarks>CsCheck's own seed sets only the first case. In the full tier, that repeats a failure.</remarks>
    public static Gen<T> Seeded<T>(this Gen<T> cases, [CallerMemberName] string test = "") =>
        Tier.IsFull ? cases : new SeededGen<T>(cases, Next(test: test));

    private static int? Given(string variable) =>
        Environment.GetEnvironmentVariable(variable) is { Length: > 0 } text ? int.Parse(text, CultureInfo.InvariantCulture) : null;

    // The runtime's hash of a string differs between processes.
    private static int HashOf(string name) => name.Aggregate(0, static (hash, next) => unchecked((hash * 31) + next) & ((1 << 30) - 1));

    private sealed class SeededGen<T>(Gen<T> cases, int seed) : Gen<T>
    {
        private readonly Lock _gate = new();
        private readonly PCG _sequence = new(stream: 1, (ulong)seed);
        private bool _isReplaying = Check.Seed is not null;

        // The case of CsCheck_Seed, and the search for a smaller case after a failure, use CsCheck's generator, whose state it reports.
        public override T Generate(PCG pcg, Size? min, out Size size) =>
            cases.Generate(min is not null || Interlocked.Exchange(ref _isReplaying, false) ? pcg : NextCase(), min, out size);

        // Each case has its own generator, so the set of cases does not depend on how threads share them.
        private PCG NextCase()
        {
            lock (_gate)
            {
                return new PCG(_sequence.Next() >> 1, _sequence.Next64());
            }
        }
    }
}
