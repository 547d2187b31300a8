namespace Granary.TestSupport;

/// <summary>The file in which a suite reports to <c>tests/run</c>: its server starts, left-out tests and undeclared needs.</summary>
internal static class RunJournal
{
    private static readonly string? FilePath = Environment.GetEnvironmentVariable("GRANARY_TEST_JOURNAL");
    private static readonly Lock Gate = new();

    /// <summary>Whether <c>tests/run</c> has started this suite.</summary>
    public static bool IsOpen => FilePath is not null;

    public static void Add(string line)
    {
        if (FilePath is not null)
        {
            lock (Gate)
            {
                File.AppendAllLines(FilePath, [line.ReplaceLineEndings(" ")]);
            }
        }
    }

    /// <summary>Counts a start of Granary.</summary>
    /// <param name="kind"><c>process</c>, or <c>hosted</c> for a server or a command in the shared host.</param>
    public static void AddStart(string kind)
    {
        var context = Xunit.TestContext.Current;
        Add($"{kind} {context.TestClass?.TestClassName}.{context.TestMethod?.MethodName}");
    }
}
