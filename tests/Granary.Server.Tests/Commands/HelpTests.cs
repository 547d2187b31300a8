using System.CommandLine;
using Granary.Server.Commands;
using Granary.Settings;
using Granary.TestSupport;

namespace Granary.Server.Tests.Commands;

/// <summary>The help screens, and the suggestions for a mistaken command line.</summary>
public sealed class HelpTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public void The_overview_fits_one_screen_and_names_every_command()
    {
        var lines = Help().Split('\n');
        Assert.InRange(lines.Length, 10, 24);
        Assert.All(lines, static line => Assert.InRange(line.Length, 0, 80));
        Assert.All(CommandLine.Parse([]).RootCommandResult.Command.Subcommands, command => Assert.Contains(lines, line => line.StartsWith($"  {command.Name} ", StringComparison.Ordinal)));
    }

    [Fact]
    public void The_examples_of_the_overview_are_valid()
    {
        var examples = Help().Split('\n').Where(static line => line.StartsWith("  granary ", StringComparison.Ordinal)).Select(static line => line.Split("  ")[1]).ToList();
        Assert.Equal(3, examples.Count);
        Assert.All(examples, static example => Assert.Null(Error(example["granary ".Length..])));
    }

    [Fact]
    public void The_help_of_serve_lists_every_flag_under_its_topic()
    {
        var sections = Help("serve").Split("\n\n");
        Assert.All(Flags.Topics, topic => Assert.All(topic.Flags.Where(static flag => !flag.IsHidden), flag =>
            Assert.Matches($@"\n  --{flag.Name}[ \[].*\[{flag.EnvironmentVariable}\]\n", sections.Single(section => section.StartsWith($"{topic.Title}:", StringComparison.Ordinal)))));
        Assert.All(sections.SelectMany(static section => section.Split('\n')), static line => Assert.InRange(line.Length, 0, 100));
    }

    [Theory]
    [InlineData("stauts", "unknown command \"stauts\"; did you mean status?")]
    [InlineData("stauts --help", "unknown command \"stauts\"; did you mean status?")]
    [InlineData("snapshot restor", "unknown command \"restor\"; did you mean restore?")]
    [InlineData("banana", "unknown command \"banana\"")]
    [InlineData("--datadir=x", "unknown flag --datadir; did you mean --data-dir?")]
    [InlineData("serve --name one -listen_client_url x", "unknown flag --listen_client_url; did you mean --listen-client-urls?")]
    [InlineData("--nmae member", "unknown flag --nmae; did you mean --name?")]
    [InlineData("status --jsno", "unknown flag --jsno; did you mean --json?")]
    [InlineData("status --zzzzzz=secret", "unknown flag --zzzzzz")]
    [InlineData("status extra", "unexpected argument \"extra\"")]
    public void A_typo_gets_a_suggestion_if_a_name_is_close(string arguments, string expected) => Assert.Equal(expected, Error(arguments));

    [Theory]
    [InlineData("put foo bar", "etcdctl put foo bar")]
    [InlineData("get --help", "etcdctl get --help")]
    [InlineData("--endpoints=host:2379 member list", "etcdctl --endpoints=host:2379 member list")]
    [InlineData("endpoint status", "etcdctl endpoint status")]
    [InlineData("--endpoints host:2379 snapshot save f", "etcdctl --endpoints host:2379 snapshot save f")]
    [InlineData("snapshot save backup.db", "etcdctl snapshot save backup.db")]
    [InlineData("put it's $(true)", @"etcdctl put 'it'\''s' '$(true)'")]
    [InlineData("get foo --user root:secret", "etcdctl get ...")]
    [InlineData("user add ann:secret", "etcdctl user ...")]
    public void A_command_of_etcdctl_gets_the_command_to_run(string arguments, string expected) => Assert.EndsWith($"Run: {expected}", Error(arguments), StringComparison.Ordinal);

    [Fact]
    public void A_misspelled_setting_gets_a_suggestion() =>
        Assert.EndsWith("did you mean \"data-dir\"?",
            Assert.Throws<SettingsException>(static () => SettingsReader.CheckNames(["DataDir"])).Message, StringComparison.Ordinal);

    [Theory]
    [InlineData("version", 0, "etcd Version: 3.6.")]
    [InlineData("help snapshot restore", 0, "--skip-hash-check")]
    [InlineData("help stauts", 2, "did you mean status?")]
    public async Task Help_and_version_are_commands(string arguments, int exitCode, string expected)
    {
        var run = await Tool.Granary(Cancellation, arguments.Split(' '));
        Assert.Equal(exitCode, run.ExitCode);
        Assert.Contains(expected, run.All, StringComparison.Ordinal);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    public async Task The_command_reference_is_the_current_help()
    {
        var expected = await CommandReference.Generate(Cancellation);
        var path = Path.Combine(Repository.Root, "docs", "reference", "commands.md");
        if (Environment.GetEnvironmentVariable("GRANARY_WRITE_DOCS") == "1")
        {
            await File.WriteAllTextAsync(path, expected, Cancellation);
        }

        Assert.Equal(expected, await File.ReadAllTextAsync(path, Cancellation));
    }

    private static string Help(params string[] command)
    {
        using var output = new StringWriter { NewLine = "\n" };
        Assert.Equal(0, CommandLine.Parse([.. command, "--help"]).Invoke(new InvocationConfiguration { Output = output }));
        return output.ToString().TrimEnd();
    }

    private static string? Error(string arguments) => UsageErrors.Of(CommandLine.Parse(arguments.Split(' ')), arguments.Split(' '));
}
