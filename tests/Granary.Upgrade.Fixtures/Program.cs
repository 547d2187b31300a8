using Granary.Upgrade.Fixtures;

if (args is not [var commit] || Environment.GetEnvironmentVariable(GranaryProgram.Variable) is not { Length: > 0 })
{
    await Console.Error.WriteLineAsync("Run tests/Granary.Upgrade.Fixtures/regenerate COMMIT.");
    return 2;
}

using var deadline = new CancellationTokenSource(TimeSpan.FromMinutes(30));
await FixtureWriter.WriteAll(commit, deadline.Token);
return 0;
