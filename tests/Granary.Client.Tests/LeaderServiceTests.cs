using System.Threading.Channels;

namespace Granary.Client.Tests;

/// <summary>A leader's service works during its terms, and only then.</summary>
public sealed class LeaderServiceTests(BothServers servers) : ClientTest(servers), IDisposable
{
    private readonly Channel<Term> _terms = Channel.CreateUnbounded<Term>();
    private readonly RecordedLog _log = new();

    public void Dispose() => _log.Dispose();

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task The_work_ends_with_a_loss_a_failure_or_a_stop_and_another_term_follows(Product product)
    {
        await using var client = To(product);
        using var first = new Worker(client, this);
        using var second = new Worker(client, this);
        await first.StartAsync(Cancellation);
        var lost = await NextTerm();
        await client.DeleteAsync(KeyRange.Prefix(Prefix), cancellationToken: Cancellation);

        var failed = await NextTerm();
        Assert.True(lost.Token.IsCancellationRequested);
        Assert.Throws<LeaseLostException>(lost.Leadership.ThrowIfLost);
        failed.Work.SetException(new InvalidOperationException());

        var stopped = await NextTerm();
        Assert.Equal(1, _log.CountOf("has failed; campaigning again"));
        stopped.Work.SetResult();
        await second.StartAsync(Cancellation);
        await client.FollowAsync(KeyRange.Prefix(Prefix), Cancellation).FirstAsync(static state => state.Pairs.Count == 2, Cancellation);
        stopped.Leadership.ThrowIfLost();
        Assert.Equal(0, _terms.Reader.Count);

        await first.StopAsync(Cancellation);
        Assert.True((await NextTerm()).Leadership.Revision > stopped.Leadership.Revision);
        await second.StopAsync(Cancellation);
        Assert.Null(await client.GetLeaderAsync($"{Prefix}election", Cancellation));
    }

    private Task<Term> NextTerm() => _terms.Reader.ReadAsync(Cancellation).AsTask().WaitAsync(Generous, Cancellation);

    private sealed record Term(Leadership Leadership, TaskCompletionSource Work, CancellationToken Token);

    private sealed class Worker(IGranaryClient client, LeaderServiceTests test) : LeaderService(client, $"{test.Prefix}election", test._log)
    {
        protected override Task LeadAsync(Leadership leadership, CancellationToken cancellationToken)
        {
            var term = new Term(leadership, new TaskCompletionSource(), cancellationToken);
            test._terms.Writer.TryWrite(term);
            return term.Work.Task.WaitAsync(cancellationToken);
        }
    }
}
