using System.Collections.Concurrent;
using Xunit;
using Xunit.Sdk;
using Xunit.v3;

namespace Granary.TestSupport;

/// <summary>Finds what tests need, and checks that they have declared it with <see cref="NeedsAttribute"/>.</summary>
public static class Needs
{
    // The exit code of tests/need for a need that is missing. Any other failure of the probe must not leave tests out.
    private const int Missing = 69;

    private static readonly ConcurrentDictionary<Need, Lazy<Tool>> Probes = new();

    /// <summary>Whether this machine meets a need. The first call of a run installs it if it can.</summary>
    public static bool IsMet(Need need) => Probe(need).ExitCode != Missing;

    /// <summary>Returns the path of a program or of its directory. A helper calls this wherever it depends on a need.</summary>
    /// <exception cref="InvalidOperationException">The machine does not meet the need. The message has the remedy.</exception>
    public static string Use(Need need)
    {
        CheckDeclared(need);
        var probe = Probe(need);
        return probe.ExitCode == 0 ? probe.Output.Trim() : throw new InvalidOperationException($"{need} is missing: {probe.Error}");
    }

    internal static string DescribeMissing(Need need) => $"{need} is missing: {Probe(need).Error.TrimEnd().Split('\n')[^1]}.";

    internal static IEnumerable<Need> Of(ITestCase test)
    {
        var arguments = (test as XunitTestCase)?.TestMethodArguments.OfType<Enum>() ?? [];
        var named = Enum.GetValues<Need>().Where(need => arguments.Any(argument => $"{argument}" == $"{need}"));
        return In(test.Traits).Union(named);
    }

    private static IEnumerable<Need> In(IReadOnlyDictionary<string, IReadOnlyCollection<string>> traits) =>
        traits.GetValueOrDefault(NeedsAttribute.Trait, []).Select(Enum.Parse<Need>).Concat(Server.StartsPostgres ? [Need.Postgres] : []);

    // The run fails at its end, because the test could catch an exception. A class fixture uses the declarations of its class.
    private static void CheckDeclared(Need need)
    {
        var context = TestContext.Current;
        if (context.TestCase is { } test)
        {
            Check(Of(test), $"{test.TestClassName}.{test.TestMethodName}");
        }
        else if (context.TestClass is { } type)
        {
            Check(In(type.Traits), type.TestClassName);
        }

        void Check(IEnumerable<Need> declared, string user)
        {
            if (!declared.Contains(need))
            {
                RunJournal.Add($"undeclared {need} {user}");
            }
        }
    }

    private static Tool Probe(Need need) => Probes.GetOrAdd(need, static need => new Lazy<Tool>(() => RunProbe(need))).Value;

    private static Tool RunProbe(Need need)
    {
        // The script prints one line, so the pipe that is read second cannot fill up.
        using var probe = Tool.Start(Path.Combine(Repository.Root, "tests", "need"), [$"{need}"]);
        var error = probe.StandardError.ReadToEnd();
        var output = probe.StandardOutput.ReadToEnd();
        probe.WaitForExit();
        return new Tool(probe.ExitCode, output, error);
    }
}
