using Granary.Client;

namespace Granary.Application.Tests.Web;

/// <summary>An application erases deleted data without an operator.</summary>
[Trait(Tier.Name, Tier.Full)]
public sealed class ErasureTests : WebTest
{
    private static readonly byte[] Address = "zq9.forget.me@private.example"u8.ToArray();

    [Fact]
    public async Task With_the_default_interval_a_deleted_value_leaves_all_files_in_the_next_turn()
    {
        const string Retention = "Granary:AutoCompactionRetention=1s";
        var app = await Start(Retention);
        await StoreOf(app).PutAsync("address", Address, cancellationToken: Cancellation);
        await StoreOf(app).DeleteAsync("address", cancellationToken: Cancellation);
        await Stop(app);
        Assert.NotEmpty(FileSearch.Containing(ContentRoot, Address));

        // The turn has come while the application was down, and has been postponed until now.
        var schedule = Assert.Single(Directory.GetFiles(ContentRoot, "defragmented", SearchOption.AllDirectories));
        await File.WriteAllTextAsync(schedule, "-1 0 1", Cancellation);
        await Start(Retention);

        await Eventually.Holds(
            "no file has the value", () => Task.FromResult(FileSearch.Containing(ContentRoot, Address) is []), 2 * Generous, Cancellation);
    }
}
