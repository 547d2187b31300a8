using System.Text;
using System.Text.Json;

namespace Granary.Client.Tests;

/// <summary>JSON values, and updates that apply exactly one change.</summary>
public sealed class ValueTests(BothServers servers) : ClientTest(servers)
{
    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task Concurrent_updates_all_count_and_keep_the_lease(Product product)
    {
        await using var client = To(product);
        await using var lease = await client.GrantLeaseAsync(Generous, Cancellation);
        await client.PutJsonAsync(Prefix, 0, new PutOptions { LeaseId = lease.Id }, Cancellation);
        var updates = Enumerable.Range(0, 12).Select(_ => client.UpdateJsonAsync<int>(Prefix, static count => count + 1, Cancellation));
        Assert.Equal(Enumerable.Range(1, 12), (await Task.WhenAll(updates)).Order());
        Assert.Equal(lease.Id, (await client.GetAsync(Prefix, Cancellation))!.LeaseId);
    }

    [Theory]
    [InlineData("utf-8")]
    [InlineData("utf-16")]
    [InlineData("utf-16BE")]
    public async Task A_document_is_read_as_an_editor_has_saved_it(string encodingName)
    {
        await using var client = To(Product.Granary);
        Assert.Null(await client.GetJsonAsync<string[]>(Prefix, Cancellation));
        var encoding = Encoding.GetEncoding(encodingName);
        byte[] file = [.. encoding.Preamble, .. encoding.GetBytes("// colors\r\n[\"grün\",]\r\n")];
        await client.PutAsync(Prefix, file, cancellationToken: Cancellation);
        Assert.Equal("grün", Assert.Single((await client.GetJsonAsync<string[]>(Prefix, Cancellation))!));

        var failure = await Assert.ThrowsAsync<JsonException>(() => client.GetJsonAsync<int>(Prefix, Cancellation));
        Assert.Contains($"'{Prefix}'", failure.Message, StringComparison.Ordinal);
    }
}
