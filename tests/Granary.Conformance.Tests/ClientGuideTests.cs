namespace Granary.Conformance.Tests;

/// <summary>The Python and Node.js examples work as written.</summary>
[Trait(Tier.Name, Tier.Native)]
[Needs(Need.Etcd3gw, Need.NpmEtcd3)]
public sealed class ClientGuideTests
{
    [Fact]
    public async Task The_examples_print_what_the_guide_shows()
    {
        var stop = TestContext.Current.CancellationToken;
        var page = new ManualPage("guides/python-and-node.md");
        var python = Needs.Use(Need.Etcd3gw);
        var modules = Needs.Use(Need.NpmEtcd3);
        await using var server = await Server.Start(Product.Granary, stop, "--engine=memory");
        using var deadline = CancellationTokenSource.CreateLinkedTokenSource(stop);
        deadline.CancelAfter(Generous);
        foreach (var (heading, program) in new[] { ("Python", python), ("Node.js", "node") })
        {
            var example = page.CodeUnder(heading).Replace("2379", $"{new Uri(server.Address).Port}", StringComparison.Ordinal);
            var run = await Tool.End(Tool.Start(program, ["-"], ("NODE_PATH", modules)), deadline.Token, example);
            Assert.True(run.ExitCode == 0 && run.Output == page.CodeUnder("Output"), $"{heading}: {run.All}");
        }
    }
}
