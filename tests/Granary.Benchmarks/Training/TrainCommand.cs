using System.CommandLine;
using System.Diagnostics;
using Granary.TestSupport;

namespace Granary.Benchmarks.Training;

/// <summary>The <c>train</c> command: writes the profile that guides the native server's compilation.</summary>
internal static class TrainCommand
{
    // A method with fewer counts ran only at the start, or on a timer. It gets no profile, and is compiled as usual.
    private const int LeastHeat = 500;

    public static Command Create()
    {
        var command = new Command("train", "Put load on the runtime build of the server, and write its hot methods to the native server's Profile.mibc.");
        command.SetAction(async (_, cancellationToken) =>
        {
            var path = Path.Combine(Repository.Root, "src", "Granary.Server", "Native", "Profile.mibc");
            var file = new MibcFile(new ProgramTypes(Assemblies()));
            var busiest = Busiest(await TrainingRun.Run(cancellationToken)).ToList();
            var added = busiest.Count(file.TryAdd);
            if (added <= busiest.Count / 2)
            {
                throw new InvalidOperationException($"Only {added} of {busiest.Count} busy methods were found. Does this runtime name them differently?");
            }

            file.Save(path, Versions());
            Console.WriteLine($"{added} of {busiest.Count} busy methods are in {path}.");
        });
        return command;
    }

    private static IEnumerable<MethodProfile> Busiest(List<MethodProfile> profiles) => profiles
        .Where(static profile => profile.Heat >= LeastHeat || profile.IsBusyWithoutBranches)
        .OrderBy(static profile => profile.Name, StringComparer.Ordinal)
        .ThenBy(static profile => profile.CodeBytes);

    // ProfileTests compares these lines with the versions of its own build.
    private static string Versions()
    {
        // The file and assembly versions of Orleans omit the minor version.
        var orleans = FileVersionInfo.GetVersionInfo(Path.Combine(Path.GetDirectoryName(GranaryProgram.OnRuntime)!, "Orleans.Runtime.dll")).ProductVersion!.Split('.');
        return $".NET {Environment.Version.ToString(2)}\nOrleans {orleans[0]}.{orleans[1]}\n";
    }

    // The assemblies of the server, .NET and ASP.NET Core.
    private static IEnumerable<string> Assemblies() =>
        ((string[])[GranaryProgram.OnRuntime, typeof(object).Assembly.Location, typeof(Microsoft.AspNetCore.Http.HttpContext).Assembly.Location])
        .SelectMany(static file => Directory.GetFiles(Path.GetDirectoryName(file)!, "*.dll").Order(StringComparer.Ordinal));
}
