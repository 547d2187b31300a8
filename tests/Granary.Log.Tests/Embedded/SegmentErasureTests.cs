namespace Granary.Log.Tests.Embedded;

/// <summary>After an erasure and the next recycling, no file of the log has a byte sequence of an earlier record.</summary>
public sealed class SegmentErasureTests : IDisposable
{
    private static readonly byte[] Secret = Payload.Of(32, seed: 1);

    private readonly LogDirectory _directory = new();

    private IEnumerable<string> FilesWithSecret =>
        _directory.Read().Where(static file => file.Value.AsSpan().IndexOf(Secret) >= 0).Select(static file => file.Key);

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Spares_and_the_stale_tail_of_the_current_segment_are_erased(bool isReopened)
    {
        var log = OpenedLog.Open(_directory);
        AppendSecrets(log, 12);
        log.Log.Recycle(log.Log.LastIndex);

        // These continue in recycled segments.
        AppendSecrets(log, 10);
        log.Log.Recycle(log.Log.LastIndex);
        Assert.Contains(FilesWithSecret, static name => name.EndsWith(".spare", StringComparison.Ordinal));
        if (isReopened)
        {
            log.Log.Close();
            log = OpenedLog.Open(_directory, after: log.Log.LastIndex);
        }

        var last = await log.Log.BeginErasure();
        log.Append(1, 2, 3);
        log.Log.Recycle(last);

        Assert.True(log.Log.HasRecycled(last));
        log.Dispose();
        Assert.Empty(FilesWithSecret);
        using var again = OpenedLog.Open(_directory, after: last);
        Assert.Equal([1, 2, 3], Assert.Single(again.Replayed));
    }

    [Fact]
    public async Task An_erasure_covers_the_staged_records_and_keeps_them_until_they_are_recycled()
    {
        using var log = OpenedLog.Open(_directory);
        var staged = log.Stage(Secret);
        var erasure = log.Log.BeginErasure();
        Assert.False(erasure.IsCompleted);

        log.Log.Flush();

        Assert.Equal(staged, await erasure);
        Assert.False(log.Log.HasRecycled(staged));

        log.Log.Recycle(staged);
        log.Dispose();
        Assert.Empty(FilesWithSecret);
    }

    [Fact]
    public async Task Erasures_concurrent_with_appends_lose_no_record()
    {
        const int Records = 300;
        using (var log = OpenedLog.Open(_directory))
        {
            var appending = Task.Run(
                () => Enumerable.Range(0, Records).ToList().ForEach(seed => log.Append(Payload.Of(700, seed))),
                TestContext.Current.CancellationToken);
            do
            {
                await log.Log.BeginErasure();
            }
            while (!appending.IsCompleted);
            await appending;
        }

        using var again = OpenedLog.Open(_directory);
        Assert.Equal(Enumerable.Range(0, Records).Select(static seed => Payload.Of(700, seed)), again.Replayed, Payload.AreEqual);
    }

    private static void AppendSecrets(OpenedLog log, int count)
    {
        for (var i = 0; i < count; i++)
        {
            log.Append([.. new byte[2000], .. Secret]);
        }
    }
}
