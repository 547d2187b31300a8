using System.Reflection;
using System.Text;
using Granary.Orleans.Internals;
using Granary.Orleans.Tests.Transactions;
using Microsoft.Extensions.Hosting;
using Orleans.Runtime;

namespace Granary.Orleans.Tests.Queues;

/// <summary>A start checks the internals of Orleans that it needs, and not its version.</summary>
public sealed class OrleansVersionTests : IDisposable
{
    private readonly DirectoryInfo _copy = Directory.CreateTempSubdirectory("granary-orleans-version-");

    [Fact]
    public async Task A_silo_with_queues_accepts_another_minor_version()
    {
        var supported = Version.Parse(OrleansVersions.Supported);
        var other = $"{supported.Major}.{supported.Minor ^ 1}";

        using var silo = Tool.Start(CopyProgramWithOrleans(other), ["queues"]);
        var run = await Tool.End(silo, TestContext.Current.CancellationToken);

        Assert.True(run.ExitCode == 0, run.All);
    }

    public void Dispose() => _copy.Delete(recursive: true);

    /// <summary>The program of the test's process.</summary>
    internal static int AddQueues()
    {
        try
        {
            Host.CreateEmptyApplicationBuilder(settings: null).UseOrleans(static silo => silo.AddGranaryQueueStreams("queues"));
            return 0;
        }
        catch (InvalidOperationException refusal)
        {
            Console.Error.WriteLine(refusal.Message);
            return 1;
        }
    }

    // Only the version in the runtime's attribute differs. It must have as many characters as the real one.
    private string CopyProgramWithOrleans(string minorVersion)
    {
        foreach (var file in Directory.GetFiles(AppContext.BaseDirectory))
        {
            File.Copy(file, CopyOf(file));
        }

        var runtime = typeof(Silo).Assembly;
        var version = Encoding.UTF8.GetBytes(runtime.GetCustomAttribute<AssemblyInformationalVersionAttribute>()!.InformationalVersion);
        var bytes = File.ReadAllBytes(runtime.Location);
        Encoding.UTF8.GetBytes(minorVersion).CopyTo(bytes, bytes.AsSpan().IndexOf(version));
        File.WriteAllBytes(CopyOf(runtime.Location), bytes);
        return CopyOf(EntryPoint.Program);

        string CopyOf(string file) => Path.Combine(_copy.FullName, Path.GetFileName(file));
    }
}
