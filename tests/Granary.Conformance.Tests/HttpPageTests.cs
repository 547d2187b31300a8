namespace Granary.Conformance.Tests;

/// <summary>The curl examples work as written.</summary>
[Needs(Need.Curl)]
public sealed class HttpPageTests
{
    private const string Prompt = "$ ";
    private const string WrittenEndpoint = "localhost:2379";

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Every_curl_command_prints_what_the_page_shows()
    {
        Needs.Use(Need.Curl);
        await using var server = await Server.Start(Product.Granary, Cancellation, "--engine=memory");
        var examples = Examples(await File.ReadAllTextAsync(Path.Combine(Repository.Root, "docs", "guides", "http.md"), Cancellation));
        Assert.True(examples.Count > 4, "the page has no examples");
        foreach (var (command, shown) in examples)
        {
            Assert.Equal(
                $"{command}\n{GatewayAnswer.Lines(shown)}",
                $"{command}\n{GatewayAnswer.Lines(await Run(command.Replace(WrittenEndpoint, server.Endpoint, StringComparison.Ordinal)))}");
        }
    }

    /// <summary>Each curl command, with the lines below it up to the next prompt.</summary>
    private static List<(string Command, string Shown)> Examples(string page)
    {
        var examples = new List<(string, string)>();
        foreach (var block in page.Split("```").Where(block => block.StartsWith("console\n" + Prompt + "curl", StringComparison.Ordinal)))
        {
            foreach (var example in block["console\n".Length..].Split('\n' + Prompt))
            {
                var lines = example.TrimEnd('\n').Split('\n');
                examples.Add((lines[0].TrimStart('$', ' '), string.Join('\n', lines[1..])));
            }
        }

        return examples;
    }

    private static async Task<string> Run(string command) =>
        (await Tool.End(Tool.Start("/bin/sh", ["-c", command]), Cancellation)).Output.TrimEnd('\n');
}
