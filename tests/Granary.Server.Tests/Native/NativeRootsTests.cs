using Granary.TestSupport;

namespace Granary.Server.Tests.Native;

/// <summary>A native server has the code for every type that Orleans instantiates at run time.</summary>
public sealed class NativeRootsTests
{
    private const string Writing = "GRANARY_WRITE_ROOTS";

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task The_roots_name_the_codecs_of_all_that_silos_can_send()
    {
        await using var server = await InProcessServer.Start(Cancellation, static options => options with { EnableGrainDashboard = true });
        var needed = NativeRoots.Of(server.Services);
        var file = Path.Combine(Repository.Root, "src", "Granary.Server", "Native", "Roots.xml");
        if (Environment.GetEnvironmentVariable(Writing) is { Length: > 0 })
        {
            await File.WriteAllTextAsync(file, needed, Cancellation);
        }

        var named = await File.ReadAllTextAsync(file, Cancellation);
        Assert.True(named == needed, $"""
            Roots.xml is out of date. To regenerate it: {Writing}=1 tests/run --only Server --filter-class '*NativeRoots*'
            It lacks:
            {string.Join('\n', needed.Split('\n').Except(named.Split('\n')))}
            """);
    }
}
