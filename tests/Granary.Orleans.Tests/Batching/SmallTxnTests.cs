using Granary.Client;

namespace Granary.Orleans.Tests.Batching;

/// <summary>A server reads a small txn without a grain, unless it has a condition.</summary>
public sealed class SmallTxnTests(BothServers servers)
{
    private const int Keys = 600;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Seeded_reads_have_the_same_results_with_and_without_a_condition()
    {
        var random = new Random(1);
        var prefix = $"small/{Guid.NewGuid():N}/";
        await using var client = new GranaryClient(servers.Of(Product.Granary).Address);
        foreach (var numbers in Enumerable.Range(0, Keys).Where(_ => random.Next(4) > 0).Chunk(50))
        {
            var puts = numbers.Select(number => Op.Put(Key(number), new byte[number % 100 == 0 ? 200_000 : random.Next(50)]));
            await client.Txn().Then([.. puts]).CommitAsync(Cancellation);
        }

        await client.DeleteAsync(KeyRange.Between(Key(120), Key(180)), cancellationToken: Cancellation);

        for (var round = 0; round < 200; round++)
        {
            Operation[] reads = [.. Enumerable.Range(0, random.Next(1, 12)).Select(_ => NextRead())];

            var small = await client.Txn().Then(reads).CommitAsync(Cancellation);
            var conditional = await client.Txn().If(When.IsMissing(prefix)).Then(reads).CommitAsync(Cancellation);

            Assert.Equal(Describe(conditional), Describe(small));
        }

        string Key(int number) => $"{prefix}{number:D3}";

        Operation NextRead()
        {
            var options = new RangeOptions { KeysOnly = random.Next(3) == 0, CountOnly = random.Next(8) == 0 };
            var start = random.Next(Keys);
            if (random.Next(2) == 0)
            {
                return Op.Range(Key(start), options);
            }

            var page = options with { Limit = random.Next(1, 300), Descending = random.Next(3) == 0, OmitsCount = true };
            return Op.Range(KeyRange.Between(Key(start), Key(random.Next(start + 1, Keys + 1))), page);
        }
    }

    private static IEnumerable<string> Describe(TxnResult txn) => txn.Results.Select(static result => result.Range!).Select(range =>
        $"{txn.HasSucceeded} {range.Count} {range.HasMore} " +
        string.Join(',', range.KeyValues.Select(static one => $"{one.Key} {one.ModRevision} {one.Value.Length}")));
}
