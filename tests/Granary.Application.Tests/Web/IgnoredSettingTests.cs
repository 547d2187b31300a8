using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Granary.Application.Tests.Web;

/// <summary>A setting that protects data either applies, or keeps the instance from serving.</summary>
public sealed class IgnoredSettingTests : BackedUpTest
{
    private const string Erasure = "Granary:AutoDefragInterval=1h";

    [Theory]
    [InlineData(Product.Granary)]
    [InlineData(Product.Etcd)]
    [Trait(Tier.Name, Tier.Full)]
    [Needs(Need.Etcd)]
    public async Task Beside_a_separate_store_a_backup_is_refused_and_another_protection_is_unhealthy(Product product)
    {
        await using var store = await TestSupport.Server.Start(product, Cancellation);
        var connection = $"ConnectionStrings:granary={store.Address}";

        var refusal = await Assert.ThrowsAsync<OrleansConfigurationException>(() => Start([connection, .. WithBackup]));
        var app = await Start(connection, Erasure);

        Assert.Contains("Granary:BackupUrl is set", refusal.Message, StringComparison.Ordinal);
        var health = await HealthOf(app);
        Assert.Equal(HealthStatus.Unhealthy, health.Status);
        Assert.Contains("Granary:AutoDefragInterval", health.Description, StringComparison.Ordinal);
        await Stop(app);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task An_instance_without_a_disk_may_have_the_settings_of_the_replicas()
    {
        await Start([Erasure, .. WithBackup]);

        var diskless = await Start([$"ConnectionStrings:granary={StoreUrl}", Erasure, .. WithBackup]);

        Assert.Equal(HealthStatus.Healthy, (await HealthOf(diskless)).Status);
        await Stop(diskless);
    }

    [Fact]
    public async Task The_programs_variable_for_a_backup_is_refused()
    {
        var refusal = await Assert.ThrowsAsync<OrleansConfigurationException>(() => Start($"GRANARY_BACKUP_URL={BackupDirectory}"));

        Assert.Contains("Set Granary:BackupUrl", refusal.Message, StringComparison.Ordinal);
    }

    private static async Task<HealthReportEntry> HealthOf(WebApplication app) =>
        (await app.Services.GetRequiredService<HealthCheckService>().CheckHealthAsync(Cancellation)).Entries["granary-settings"];
}
