using Granary.Hosting.Internals;
using Granary.TestSupport;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Granary.Server.Tests.Embedding;

/// <summary>This version of Orleans has all that Granary needs of its internals, and a start reports what another one lacks.</summary>
public sealed class OrleansInternalsTests
{
    private const string Absence = "Granary cannot find";

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public void Every_probe_succeeds()
    {
        var entries = typeof(OrleansInternals).GetFields().Select(static field => field.GetValue(null)).OfType<OrleansInternal>().ToList();

        Assert.Contains(entries, static entry => entry.Probe is not null);
        Assert.Empty(entries.Where(static entry => entry.Probe?.Invoke() is false).Select(static entry => entry.Name));
    }

    [Fact]
    public void A_probe_fails_for_another_type_or_signature()
    {
        Assert.False(OrleansTypes.Has("Orleans.Runtime.Renamed, Orleans.Runtime"));
        Assert.False(OrleansTypes.Has("Orleans.Runtime.Catalog, Orleans.Renamed"));
        Assert.False(OrleansTypes.Has(OrleansInternals.ConnectionType, "System.Threading.Tasks.ValueTask get_Initialized()"));
    }

    // Only a start shows the services and the lifecycle steps. A process warns only once, so the server needs its own.
    [Fact]
    [OwnProcesses]
    public async Task A_server_with_the_dashboard_misses_nothing()
    {
        await using var server = await TestSupport.Server.Start(Product.Granary, Cancellation, "--enable-grain-dashboard");

        Assert.DoesNotContain(Absence, server.Log, StringComparison.Ordinal);
    }

    [Fact]
    public void A_missing_optional_entry_gives_one_warning_for_two_silos()
    {
        using var log = new RecordedLog();
        var entry = Missing(isRequired: false);

        for (var silo = 0; silo < 2; silo++)
        {
            var services = new ServiceCollection().AddLogging(logging => logging.AddProvider(log));
            Assert.False(entry.Check(services));
            using var provider = services.BuildServiceProvider();
            provider.GetRequiredService<IConfigurationValidator>().ValidateConfiguration();
        }

        Assert.Contains("needs it to work. Without it, nothing works.", Assert.Single(log.Messages), StringComparison.Ordinal);
    }

    [Fact]
    public void A_missing_required_entry_stops_the_start_and_names_the_supported_version()
    {
        var failure = Assert.Throws<InvalidOperationException>(() => Missing(isRequired: true).Check(new ServiceCollection()));

        Assert.Matches(@"^\d+\.\d+$", OrleansVersions.Loaded);
        Assert.Contains($"tested with Orleans {OrleansVersions.Loaded}.x: reference", failure.Message, StringComparison.Ordinal);
    }

    private static OrleansInternal Missing(bool isRequired) =>
        new() { Name = "a part", Purpose = "work", Without = "nothing works", IsRequired = isRequired, Probe = static () => false };
}
