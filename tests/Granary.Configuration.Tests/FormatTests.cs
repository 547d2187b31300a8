using Microsoft.Extensions.Configuration;

namespace Granary.Configuration.Tests;

/// <summary>Which keys and documents become settings.</summary>
public sealed class FormatTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task An_invalid_document_is_reported_and_keeps_the_last_values()
    {
        await using var server = await Server.Start(Product.Granary, Cancellation);
        await using var client = new GranaryClient(server.Address);
        var builder = new ConfigurationBuilder().AddGranaryJson("shop.json", server.Address);
        var missing = Assert.Throws<InvalidOperationException>(builder.Build);
        Assert.Contains("'shop.json' does not exist", missing.Message, StringComparison.Ordinal);

        await client.PutAsync("shop.json", "\uFEFF{ // sizes\r\n \"Sizes\": [1, 2,], }", cancellationToken: Cancellation);
        var error = new TaskCompletionSource<Exception>(TaskCreationOptions.RunContinuationsAsynchronously);
        ((GranaryConfigurationSource)builder.Sources[0]).OnError = error.SetResult;
        using var configuration = (ConfigurationRoot)builder.Build();
        await client.PutAsync("shop.json", "{\n  \"Sizes\": x }", cancellationToken: Cancellation);
        Assert.Matches("'shop.json'.* line 2, position 12", (await error.Task.WaitAsync(Generous, Cancellation)).Message);
        Assert.Equal("2", configuration["sizes:1"]);

        await client.PutAsync("shop.json", """{ "Sizes": [3] }""", cancellationToken: Cancellation);
        await Eventually.Holds("it changes", () => Task.FromResult(configuration["sizes:0"] == "3"), Generous, Cancellation);
        Assert.Null(configuration["sizes:1"]);

        configuration["sizes:0"] = "local";
        configuration.Reload();
        Assert.Equal("3", configuration["sizes:0"]);
    }

    [Theory]
    [InlineData("shop", null, "Color=blue Size=3")]
    [InlineData("shop", false, "-admin:Color=red _Name=own Color=blue Size=3")]
    [InlineData("shop_", null, "Name=own")]
    [InlineData("shop_", true, "")]
    public async Task The_keys_of_a_longer_name_are_left_out(string prefix, bool? requiresSeparator, string expected)
    {
        await using var server = await Server.Start(Product.Granary, Cancellation);
        await using var client = new GranaryClient(server.Address);
        await client.Txn()
            .Then(Op.Put("shop/Color", "blue"), Op.Put("shop:Size", "3"), Op.Put("shop-admin/Color", "red"), Op.Put("shop_Name", "own"))
            .CommitAsync(Cancellation);
        using var configuration = new ConfigurationManager();
        configuration.AddGranary(prefix, source =>
        {
            source.Client.Endpoints.Add(server.Address);
            source.RequiresSeparator = requiresSeparator ?? source.RequiresSeparator;
        });

        var settings = configuration.AsEnumerable().Where(static pair => pair.Value is not null);
        Assert.Equivalent(
            expected.Split(' ', StringSplitOptions.RemoveEmptyEntries),
            settings.Select(static one => $"{one.Key}={one.Value}"),
            strict: true);
    }
}
