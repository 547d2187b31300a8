using Granary.Client;
using Granary.TestSupport;

namespace Granary.Server.Tests.Commands;

/// <summary>What the commands for a running server print, and how they log in.</summary>
public sealed class AdminCommandTests : IAsyncLifetime
{
    private InProcessServer _server = null!;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync() =>
        _server = await InProcessServer.Start(Cancellation, static options => options with { BcryptCost = 4 });

    public ValueTask DisposeAsync() => _server.DisposeAsync();

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    public async Task Setting_a_limit_prints_the_result_and_what_was_dropped()
    {
        Expect(0, "prefix \"@team\" is limited to 50,000 keys.", await Run("limit set --prefix @team --max-keys 50,000"));
        Expect(0, "no longer limited. To keep both limits, add --max-keys 50000.", await Run("limit set --prefix @team --max-bytes 1MB"));
        Expect(2, "pass either --prefix with", await Run("limit set --prefix a"));
    }

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    public async Task A_password_comes_from_a_flag_or_from_the_input()
    {
        using var root = await Tenants.Enable(_server, "a/");
        Expect(1, "log in with --user NAME", await Run("limit list"));
        Expect(0, "No limits", await Run("limit list --user root --password root"));
        Expect(0, "No limits", await Run("limit list --user root", "root\r\n"));
        Expect(2, "no password was entered", await Run("limit list --user root"));
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task Flags_take_precedence_over_the_credentials_of_etcdctl()
    {
        using var root = await Tenants.Enable(_server, "a/");
        Expect(0, "No limits", await Run("limit list", "", ("ETCDCTL_USER", "root:root")));
        Expect(0, "No limits", await Run("limit list --user root", "", ("ETCDCTL_PASSWORD", "root")));
        Expect(0, "No limits", await Run("limit list --user root:root", "", ("ETCDCTL_PASSWORD", "other")));
        Expect(0, "is serving", await Run("status", "", ("ETCDCTL_USER", "root")));
        Expect(2, "--password needs --user", await Run("limit list --password root"));
    }

    [Theory]
    [Trait(Tier.Name, Tier.Full)]
    [InlineData("roox\u007ft\r", 0, "No limits")]
    [InlineData("roo\u0003", 130, "interrupted")]
    [Needs(Need.Terminal)]
    public async Task A_terminal_does_not_show_the_password(string typed, int exitCode, string text)
    {
        using var root = await Tenants.Enable(_server, "a/");
        var command = $"exec '{GranaryProgram.UnderTest}' limit list --user root --endpoints {_server.Address}";
        var terminal = Tool.Start(Needs.Use(Need.Terminal), ["--quiet", "--return", "--command", command, "/dev/null"], ("TERM", "xterm"));
        var letter = new char[1];
        for (var shown = ""; !shown.EndsWith("Password of root on the server: ", StringComparison.Ordinal); shown += letter[0])
        {
            Assert.True(await terminal.StandardOutput.ReadAsync(letter, Cancellation) == 1, shown);
        }

        var run = await Tool.End(terminal, Cancellation, typed);
        Expect(exitCode, text, run);
        Assert.DoesNotContain("roo", run.All, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_range_before_a_zero_byte_has_no_keys()
    {
        using var client = new GranaryClient(_server.Address);
        await client.PutAsync("\0", "1", cancellationToken: Cancellation);
        await client.PutAsync("a", "1", cancellationToken: Cancellation);
        await client.Administration.Keyspace.SplitRangeAsync("\0", Cancellation);
        Assert.Equal(
            [0, 2], (await client.Administration.Keyspace.ListRangesAsync(Cancellation)).Ranges.Select(static range => range.Keys));
    }

    private static void Expect(int exitCode, string text, Tool run) =>
        Assert.True(run.ExitCode == exitCode && run.All.Contains(text, StringComparison.Ordinal), $"exit code {run.ExitCode}:\n{run.All}");

    // With two endpoints, for which the password must be read only once.
    private Task<Tool> Run(string line, string input = "", params (string, string)[] variables) => Tool.End(
        Tool.StartGranary([("ETCDCTL_ENDPOINTS", $"{_server.Address},{_server.Address}"), .. variables], line.Split(' ')),
        Cancellation,
        input);
}
