namespace Granary.Application.Tests.Web;

/// <summary>A change of the settings keeps the application's state, or says that it does not.</summary>
public sealed class ExistingStateTests : WebTest
{
    private const string NewDirectory = "does not use the existing state";
    private const string Alone = "a cluster of its own";

    [Fact]
    public async Task A_first_name_keeps_the_state_and_another_name_or_directory_is_warned_of()
    {
        Assert.Equal(1, await AddOnce());
        Assert.Equal(2, await AddOnce("Granary:Name=a"));
        Assert.Equal(0, Log.CountOf(NewDirectory));

        Assert.Equal(1, await AddOnce("Granary:Name=b"));
        Assert.Equal(1, Log.CountOf(NewDirectory));
        Assert.Equal(1, await AddOnce("Granary:DataDir=data"));
        Assert.Equal(2, Log.CountOf(NewDirectory));

        Assert.Equal(3, await AddOnce("Granary:Name=a"));
        Assert.Equal(2, Log.CountOf(NewDirectory));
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
    public async Task A_ServiceId_without_state_is_warned_of_if_another_has_state(bool isRemote)
    {
        await using var store = isRemote ? await TestSupport.Server.Start(Product.Granary, Cancellation) : null;
        var connection = $"ConnectionStrings:granary={store?.Address}";
        await AddOnce(connection, "Orleans:ClusterId=a", "Orleans:ServiceId=old shop");
        Assert.Equal(0, Log.CountOf("Every grain starts empty"));

        Assert.Equal(1, await AddOnce(connection, "Orleans:ServiceId=shop"));
        Assert.Equal(2, await AddOnce(connection, "Orleans:ServiceId=shop"));

        Assert.Equal(1, Log.CountOf("Every grain starts empty"));
        Assert.Equal(1, Log.CountOf("It has state for \"old shop\"."));
    }

    [Fact]
    public async Task A_single_instance_with_only_a_directory_warns_in_production_unless_it_names_its_engine()
    {
        await AddOnce("Granary:DataDir=data", "Granary:Engine=embedded");
        Assert.Equal(0, Log.CountOf(Alone));

        await AddOnce("Granary:DataDir=data");
        Assert.Equal(1, Log.CountOf(Alone));
    }

    private async Task<long> AddOnce(params string[] settings)
    {
        var app = await Start(settings);
        var items = await Cart(app, "a").Add();
        await Stop(app);
        return items;
    }
}
