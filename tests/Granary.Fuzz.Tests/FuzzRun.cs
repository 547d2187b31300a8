using System.Diagnostics;
using System.Globalization;
using Xunit.Sdk;

namespace Granary.Fuzz.Tests;

/// <summary>
/// Runs a fixed number of inputs against a target, sequentially. Each input depends only on the seed and its number: GRANARY_FUZZ_SEED=SEED
/// repeats the same inputs, and GRANARY_FUZZ_SEED=SEED:NUMBER only that one.
/// </summary>
internal static class FuzzRun
{
    private const string SeedVariable = "GRANARY_FUZZ_SEED";

    // The longest input that a message shows. A longer one is written to a file.
    private const int ShownBytes = 300;

    private static readonly string? Given = Environment.GetEnvironmentVariable(SeedVariable) is { Length: > 0 } given ? given : null;

    private static readonly ulong Seed = Given is null
        ? (ulong)Seeds.Next(SeedVariable)
        : ulong.Parse(Given.Split(':')[0], CultureInfo.InvariantCulture);

    private static readonly ulong? Only = Given?.Split(':') is [_, var number] ? ulong.Parse(number, CultureInfo.InvariantCulture) : null;

    /// <summary>The number of inputs in this run, as a multiple of the quick tier's.</summary>
    public static int Factor => Tier.Count(quick: 1, full: 10, "GRANARY_FUZZ_FACTOR");

    /// <param name="target">The name of the target.</param>
    /// <param name="inputs">How many inputs the quick tier tries.</param>
    /// <param name="make">Generates an input.</param>
    /// <param name="attempt">Runs an input, and throws if the target misbehaves.</param>
    public static async Task Try(string target, int inputs, Func<Mutator, FuzzInput> make, Func<FuzzInput, Task> attempt)
    {
        var start = Stopwatch.GetTimestamp();
        var (first, count) = Only is { } only ? (only, 1UL) : (0UL, (ulong)inputs * (ulong)Factor);
        for (var number = first; number < first + count; number++)
        {
            TestContext.Current.CancellationToken.ThrowIfCancellationRequested();
            var input = make(new Mutator(new Random(SeedOf(number))));
            try
            {
                await attempt(input);
            }
            catch (Exception exception) when (!TestContext.Current.CancellationToken.IsCancellationRequested)
            {
                throw new XunitException(
                    $"{target}: seed {Seed}, input {number} to {input.To}: {exception.Message}\n{Show(target, number, input.Bytes)}\n"
                    + $"Again: {SeedVariable}={Seed}:{number}, or {SeedVariable}={Seed} for all that came before it as well.",
                    exception);
            }
        }

        TestContext.Current.TestOutputHelper!.WriteLine($"{target}: {count} inputs in {Stopwatch.GetElapsedTime(start).TotalSeconds:F1} s, seed {Seed}");
    }

    /// <inheritdoc cref="Try(string, int, Func{Mutator, FuzzInput}, Func{FuzzInput, Task})"/>
    public static Task Try(string target, int inputs, Func<Mutator, FuzzInput> make, Action<FuzzInput> attempt) => Try(target, inputs, make, input =>
    {
        attempt(input);
        return Task.CompletedTask;
    });

    // Consecutive numbers must not produce similar inputs.
    private static int SeedOf(ulong number)
    {
        var mixed = (Seed + (number * 0x9e3779b97f4a7c15)) * 0xbf58476d1ce4e5b9;
        return (int)(mixed >> 32);
    }

    private static string Show(string target, ulong number, byte[] bytes)
    {
        if (bytes.Length <= ShownBytes)
        {
            return $"Its {bytes.Length} bytes: {Convert.ToHexString(bytes)}";
        }

        var file = Path.Combine(Path.GetTempPath(), $"granary-fuzz-{string.Concat(target.Where(char.IsAsciiLetterOrDigit))}-{Seed}-{number}");
        File.WriteAllBytes(file, bytes);
        return $"Its {bytes.Length} bytes are in {file}";
    }
}
