namespace Granary.Application.Tests;

/// <summary>Builds the editions of <c>Granary.TestLibrary</c>, and deploys them in turn and back on one directory.</summary>
[Trait(Tier.Name, Tier.Full)]
public sealed class EditionTests : IDisposable
{
    private static readonly string Project = Path.Combine(Repository.Root, "tests", "Granary.TestLibrary");

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("granary-editions-");

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose() => _directory.Delete(recursive: true);

    [Fact]
    public async Task Each_edition_has_all_data_of_the_others_or_does_not_start()
    {
        for (var edition = 1; edition <= 4; edition++)
        {
            var script = Path.Combine(Repository.Root, "tests", "build");
            string[] arguments = [Project, $"-p:Edition={edition}", "--no-dependencies"];
            var build = await Tool.End(Tool.Start(script, arguments), Cancellation);
            Assert.True(build.ExitCode == 0, build.All);
        }

        var model = $"save-model,{Path.Combine(_directory.FullName, "model.json")}";
        Assert.Equal(["100 Emma art Trusted 2 #1", "1", "1", "1"], await Run(1, "pay,shelve,set-alarm,publish"));
        Assert.Equal(["200 Emma branch-100 art Trusted 2 #2", "2"], await Run(2, "pay,shelve"));
        Assert.Equal(["300 Emma art Trusted 2 #3", "3"], await Run(1, "pay,shelve"));
        Assert.Empty(await Run(1, model));
        Assert.Empty(await Run(2, model));

        var refusal = await Run(3, "pay", exitCode: 1);
        Assert.Equal(refusal, await Run(3, model, exitCode: 1));
        Assert.Collection(
            refusal[1..],
            static line => Assert.Matches(@"Items of .*Notice are waiting, and .*Urgency\.High was 1", line),
            static line => Assert.Matches(@"Urgency\.Low was 0", line),
            static line => Assert.Matches(@"AlarmGrain is gone.*BellGrain.*\[GrainType\(""alarm""\)\]", line),
            static line => Assert.Matches(@"PatronGrain is gone.*ReaderGrain.*\[GrainType\(""patron""\)\]", line),
            static line => Assert.Matches(@"PostmanGrain is gone.*CourierGrain.*\[GrainType\(""postman""\)\]", line),
            static line => Assert.Matches(@"Standing\.Blocked was 2", line),
            static line => Assert.Matches(@"Standing\.Trusted was 1", line),
            static line => Assert.Matches(@"Account\.Phone is gone", line),
            static line => Assert.Matches(@"Account\.Floor has changed from String to Int32", line),
            static line => Assert.Matches(@"Account\.Currency is new and required", line),
            static line => Assert.Matches(@"ReaderGrain has lost the state 'visits'", line));

        Assert.Equal(
            ["400 Emma branch-100 art Trusted 2 #4", "4", "1", "due:High failed:Low adverts/ann notices/bob"],
            await Run(4, "pay,shelve,alarms,collect"));
        Assert.Empty(await Run(4, model));
        Assert.Collection(
            await Run(1, "pay,shelve"),
            static line => Assert.Contains("upgraded to version 1", line, StringComparison.Ordinal),
            static line => Assert.Equal("5", line));
        Assert.Equal(["500 Emma branch-100 art Trusted 2 #5"], await Run(4, "pay"));
    }

    private async Task<string[]> Run(int edition, string commands, int exitCode = 0)
    {
        string[] arguments =
        [
            $"--run={commands}", $"--later={edition == 4}", $"--contentRoot={_directory.FullName}", "--environment=Development",
            $"--Orleans:Endpoints:SiloPort={LoopbackPorts.Take()}", "--Orleans:Endpoints:GatewayPort=0",
            "--Orleans:Endpoints:AdvertisedIPAddress=127.0.0.1",
        ];
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(Cancellation);
        timeout.CancelAfter(Generous);
        var program = Path.Combine(Project, "bin", $"{edition}", "net11.0", "Granary.TestLibrary");
        var result = await Tool.End(Tool.Start(program, arguments), timeout.Token);
        Assert.True(result.ExitCode == exitCode, $"Edition {edition} has ended {commands} with {result.ExitCode}: {result.All}");
        return result.Output.Split('\n', StringSplitOptions.RemoveEmptyEntries);
    }
}
