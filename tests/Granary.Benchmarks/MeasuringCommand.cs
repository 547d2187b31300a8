using System.CommandLine;
using Granary.Benchmarks.Reports;
using Granary.TestSupport;

namespace Granary.Benchmarks;

/// <summary>The parts common to all measuring commands: the Granary under test, and the report.</summary>
internal static class MeasuringCommand
{
    private const int InterruptedExitCode = 130;

    /// <param name="name">The command's name.</param>
    /// <param name="description">The command's help text.</param>
    /// <param name="more">The command's own options.</param>
    /// <param name="run">Runs the measurement, in a shorter form if quick mode is requested.</param>
    public static Command Create(string name, string description, Option[] more, Func<ParseResult, bool, Report, CancellationToken, Task> run)
    {
        var granary = new Option<string?>("--granary")
        {
            Description = "The granary executable. [default: GRANARY_SERVER, or a new native build, which takes several minutes]",
        };
        var quick = new Option<bool>("--quick") { Description = "Use fewer keys and one round." };
        var json = FileOption("--json", "Also write all results to this file.");
        var chart = FileOption("--svg", "Draw the main ratios in this file.");
        var command = new Command(name, description) { granary, quick, json, chart };
        foreach (var option in more)
        {
            command.Options.Add(option);
        }

        command.SetAction(async (parsed, cancellationToken) =>
        {
            var given = parsed.GetValue(granary) ?? Environment.GetEnvironmentVariable(GranaryProgram.Variable);
            var program = Path.GetFullPath(string.IsNullOrEmpty(given) ? await Publish(cancellationToken) : given);
            Environment.SetEnvironmentVariable(GranaryProgram.Variable, program);
            var build = GranaryProgram.IsNative ? "native" : "on the runtime";
            Console.WriteLine($"Granary: {build}. {Environment.ProcessorCount} CPUs, shared by server and load generator.");
            var report = new Report(await Conditions.Now(build, cancellationToken), Console.Out, parsed.GetValue(json), parsed.GetValue(chart));
            report.Save();
            try
            {
                await run(parsed, parsed.GetValue(quick), report, cancellationToken);
            }
            catch (Exception) when (cancellationToken.IsCancellationRequested)
            {
                Console.Error.WriteLine("The measurement was interrupted.");
                return InterruptedExitCode;
            }

            report.WriteTargets();
            return 0;
        });
        return command;
    }

    private static Task<string> Publish(CancellationToken cancellationToken)
    {
        Console.Error.WriteLine("Publishing Granary. That takes some minutes.");
        return Tool.Build("publish-server", cancellationToken);
    }

    private static Option<FileInfo?> FileOption(string name, string description)
    {
        var option = new Option<FileInfo?>(name) { Description = description, HelpName = "FILE" };

        // Fails now if the file cannot be written, not after an hour of measuring.
        option.Validators.Add(static result =>
        {
            var path = result.Tokens[0].Value;
            try
            {
                new FileInfo(path).Open(FileMode.OpenOrCreate, FileAccess.Write).Dispose();
            }
            catch (Exception exception) when (exception is IOException or UnauthorizedAccessException or ArgumentException)
            {
                result.AddError($"{result.Option.Name} cannot be written: {exception.Message}");
            }
        });
        return option;
    }
}
