namespace Granary.Application.Tests.Web;

/// <summary>A change of the settings keeps the application's state, or is refused.</summary>
public sealed class ExistingStateTests : WebTest
{
    private const string Alone = "a cluster of its own";

    [Fact]
    public async Task A_first_name_keeps_the_state_and_another_name_or_directory_is_refused()
    {
        Assert.Equal(1, await AddOnce());
        Assert.Equal(2, await AddOnce("Granary:Name=a"));

        await Refusal(Path.Combine(".granary", "default"), "Granary:Name=b");
        await Refusal(Path.Combine(".granary", "default"), "Granary:Name=a", "Granary:DataDir=data");

        Assert.Equal(3, await AddOnce("Granary:Name=a"));
    }

    [Fact]
    public async Task A_mistyped_or_emptied_directory_is_refused_and_a_confirmation_applies_once()
    {
        var data = Path.Combine(ContentRoot, "data");
        await AddOnce("Granary:DataDir=data");
        await Refusal($"store in {data}:", "Granary:DataDir=dtaa");
        Assert.Equal(2, await AddOnce("Granary:DataDir=data/"));

        Directory.Delete(data, recursive: true);
        var confirmation = await Refusal("mount the volume", "Granary:DataDir=data");
        Assert.Equal(1, await AddOnce("Granary:DataDir=data", confirmation));
        Assert.Equal(2, await AddOnce("Granary:DataDir=data", confirmation));

        Directory.Delete(data, recursive: true);
        await Refusal("mount the volume", "Granary:DataDir=data", confirmation);
        Assert.Equal(1, await AddOnce("Granary:DataDir=data", "environment=Development"));
    }

    [Theory]
    [InlineData("data-dir")]
    [InlineData("GRANARY_DATA_DIR")]
    public async Task A_directory_that_only_a_setting_of_the_server_names_is_not_left_unused(string setting)
    {
        var data = Path.Combine(ContentRoot, "data");
        await AddOnce("Granary:DataDir=data");
        Directory.Delete(Path.Combine(ContentRoot, ".granary"), recursive: true);

        await Refusal($"store in {data}:", $"{setting}={data}");
    }

    [Fact]
    public async Task An_empty_directory_beside_a_backup_is_refused_until_it_is_restored()
    {
        string[] settings = ["Granary:BackupUrl=backup", "Granary:BackupInterval=00:00:01"];
        var backup = Path.Combine(ContentRoot, "backup");
        var app = await Start(settings);
        await Cart(app, "a").Add();
        await Eventually.Holds("a base exists", HasBase, Generous, Cancellation);
        await Stop(app);
        Directory.Delete(Path.Combine(ContentRoot, ".granary"), recursive: true);

        await Refusal("set Granary:RestoreTo", settings);

        Assert.Equal(2, await AddOnce([.. settings, "Granary:RestoreTo=latest"]));

        async Task<bool> HasBase() => (await Tool.Granary(Cancellation, "backup", "verify", backup)).ExitCode == 0;
    }

    [Theory]
    [InlineData("Granary:Name=a")]
    [InlineData("Granary:DataDir=data")]
    public async Task A_new_connection_string_is_refused_until_it_is_confirmed(string local)
    {
        await using var store = await TestSupport.Server.Start(Product.Granary, Cancellation);
        string[] remote = [local, $"ConnectionStrings:granary={store.Address}"];
        await AddOnce(local);

        var confirmation = await Refusal("no connection string", remote);

        Assert.Equal(2, await AddOnce(local));
        Assert.Equal(1, await AddOnce([.. remote, confirmation]));
        Assert.Equal(2, await AddOnce(remote));
        Assert.Equal(0, Log.CountOf("ignores Granary:ConfirmEmptyStart"));
    }

    [Fact]
    public async Task A_named_instance_beside_a_running_unnamed_one_has_its_own_directory()
    {
        var unnamed = await Start();
        await Cart(unnamed, "a").Add();

        Assert.Equal(1, await AddOnce("Granary:Name=b", "Granary:ListenClientUrls=http://127.0.0.1:0"));

        Assert.True(Directory.Exists(Path.Combine(ContentRoot, ".granary", "b")));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_new_ServiceId_beside_another_is_refused_until_it_is_confirmed(bool isRemote)
    {
        await using var store = isRemote ? await TestSupport.Server.Start(Product.Granary, Cancellation) : null;
        var connection = $"ConnectionStrings:granary={store?.Address}";
        await AddOnce(connection, "Orleans:ClusterId=a", "Orleans:ServiceId=old shop");

        var confirmation = await Refusal("has state for \"old shop\"", connection, "Orleans:ServiceId=shop");
        await Refusal("has state for \"old shop\"", connection, "Orleans:ServiceId=other", confirmation);

        // The service is known from then on, although it has saved nothing.
        await Stop(await Start(connection, "Orleans:ServiceId=shop", confirmation));
        Assert.Equal(1, await AddOnce(connection, "Orleans:ServiceId=shop"));
        Assert.Equal(2, await AddOnce(connection, "Orleans:ServiceId=old shop"));
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task Listed_services_share_a_store_and_a_renamed_one_is_still_refused()
    {
        const string Listed = "Granary:Services=shop,billing";
        await using var store = await TestSupport.Server.Start(Product.Granary, Cancellation);
        var connection = $"ConnectionStrings:granary={store.Address}";
        await AddOnce(connection, Listed, "Orleans:ServiceId=billing");

        Assert.Equal(1, await AddOnce(connection, Listed, "Orleans:ServiceId=shop"));

        await Refusal("Granary:Services", connection, Listed, "Orleans:ServiceId=market");
        await Refusal("has state for \"shop\":", connection, "Granary:Services=market,billing", "Orleans:ServiceId=market");
        Assert.Equal(1, await AddOnce(connection, "GRANARY_SERVICES=*", "Orleans:ServiceId=market"));
    }

    [Fact]
    public async Task A_single_instance_with_only_a_directory_warns_in_production_unless_it_names_its_engine()
    {
        await AddOnce("Granary:DataDir=data", "Granary:Engine=embedded");
        Assert.Equal(0, Log.CountOf(Alone));

        await AddOnce("Granary:DataDir=data");
        Assert.Equal(1, Log.CountOf(Alone));
    }

    // Returns the setting that confirms the refused start.
    private async Task<string> Refusal(string finding, params string[] settings)
    {
        var refused = await Assert.ThrowsAsync<OrleansConfigurationException>(() => Start(settings));
        Assert.Contains(finding, refused.Message, StringComparison.Ordinal);
        return $"Granary:ConfirmEmptyStart={refused.Message.Split("Granary:ConfirmEmptyStart to ")[1].Split('.')[0]}";
    }

    private async Task<long> AddOnce(params string[] settings)
    {
        var app = await Start(settings);
        var items = await Cart(app, "a").Add();
        await Stop(app);
        return items;
    }
}
