using Microsoft.AspNetCore.TestHost;
using Microsoft.Extensions.DependencyInjection;

namespace Granary.Application.Tests.Web;

/// <summary>A test host does not open what the application's settings name.</summary>
public sealed class TestHostTests : WebTest
{
    [Theory]
    [InlineData("\"Engine\": \"embedded\"")]
    [InlineData("\"Name\": \"a\", \"InitialCluster\": [\"a=http://127.0.0.1:1\", \"b=http://127.0.0.1:2\"]")]
    public async Task The_settings_of_a_file_open_no_directory_and_no_backup(string setting)
    {
        await WriteSettings(setting);

        Assert.Equal(1, await Cart(await Start(InTestHost), "a").Add());

        Assert.Empty(Directory.GetDirectories(ContentRoot));
        Assert.Equal(1, Log.CountOf("runs in a test host"));
    }

    [Fact]
    public async Task A_test_that_chooses_an_engine_needs_a_directory_of_its_own()
    {
        await WriteSettings("\"MaxTxnOps\": 200");

        var refused = await Assert.ThrowsAsync<OrleansConfigurationException>(() => Start(InTestHost, "Granary:Engine=embedded"));
        await Stop(await Start(InTestHost, "Granary:Engine=embedded", "Granary:DataDir=own"));

        Assert.Contains("must also set Granary:DataDir", refused.Message, StringComparison.Ordinal);
        Assert.Equal([Path.Combine(ContentRoot, "own")], Directory.GetDirectories(ContentRoot));
    }

    private static void InTestHost(ISiloBuilder silo) => silo.UseGranary().Services.AddSingleton<TestServerMarker>();

    private Task WriteSettings(string setting) => File.WriteAllTextAsync(
        Path.Combine(ContentRoot, "appsettings.json"),
        $$"""{ "Granary": { {{setting}}, "DataDir": "data", "BackupUrl": "backup" } }""",
        Cancellation);
}
