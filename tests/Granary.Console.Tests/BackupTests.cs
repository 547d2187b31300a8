using Microsoft.Playwright;

namespace Granary.Console.Tests;

/// <summary>The backup's section of the Cluster view.</summary>
public sealed class BackupTests(Browser browser) : ConsoleTest(browser)
{
    // No directory can be created below a device.
    private protected override string[] Flags => ["--backup-url=file:///dev/null/<b>", "--backup-interval=100ms"];

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_failing_backup_shows_its_lag_its_location_and_the_cause()
    {
        var section = (await Open("#/cluster")).GetByRole(AriaRole.Region, new PageGetByRoleOptions { Name = "Backup" });
        foreach (var text in (string[])["The backup is lagging", "The backup cannot upload a base snapshot", "file:///dev/null/<b>"])
        {
            await Assertions.Expect(section).ToContainTextAsync(text);
        }
    }
}
