namespace Granary.Backup.Tests;

/// <summary>Backups to a real S3 server.</summary>
[Trait(Tier.Name, Tier.Full)]
[Needs(Need.SeaweedFS)]
public sealed class S3Tests : BackupTest, IAsyncLifetime
{
    // The space and the plus sign need escaping in requests and listings.
    private const string Prefix = "team a/one+two";

    private static readonly TcpProxy.Wire[] Faults = [TcpProxy.Wire.Cut, TcpProxy.Wire.CutAtAnswer, TcpProxy.Wire.Silent];

    private S3Server _s3 = null!;
    private TcpProxy _wire = null!;
    private (string Name, string Value)[] _variables = S3Server.Variables;

    private string S3Url => S3Server.UrlOf(Prefix, _wire.Port);

    public async ValueTask InitializeAsync()
    {
        _s3 = await S3Server.Start(Cancellation);
        _wire = TcpProxy.To(_s3.Port);
    }

    public async ValueTask DisposeAsync()
    {
        await _wire.DisposeAsync();
        await _s3.DisposeAsync();
        Dispose();
    }

    [Fact]
    public async Task A_large_backup_survives_cut_connections_and_kills_and_restores_through_cut_connections()
    {
        // These sort before the backup's objects, and fill more than the first page of a listing.
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        for (var number = 0; number < 1100; number++)
        {
            await _s3.Put(http, $"{Prefix}/0/{number}", [1], Cancellation);
        }

        await using var server = await StartOnS3("--backup-base-interval=2s", "--backup-retention=4s");
        await BackedUp(server);
        using var writing = new CancellationTokenSource();
        var writer = KeepWriting(() => server, 8000, writing.Token);
        var random = new Random(Seeds.Next());
        for (var round = 0; round < 8; round++)
        {
            _wire.Set(Faults[round % Faults.Length]);
            await Advances(server, random.Next(1, 150));
            _wire.EndSilence();
            _wire.Set(TcpProxy.Wire.Whole);
            await Advances(server, random.Next(100, 250));
            if (round % 4 == 3)
            {
                await server.Kill(Cancellation);
                await server.StartAgain(Cancellation);
            }
        }

        await writing.CancelAsync();
        await writer;
        var revision = (await Put(server, "last", "")).Header.Revision;
        await Logs(server, $"new base snapshot at revision {revision},");
        await BackedUp(server);
        Assert.True(Assert.Single(await Verified()).GetProperty("bytes").GetInt64() > 6 << 20, "the base has needed no multipart upload");

        // The slow connection keeps the download of the base open until it is cut.
        _wire.Set(TcpProxy.Wire.Trickling);
        await using var restored = Server.NotStarted(Product.Granary, "--engine=embedded");
        var restore = Backup("restore", "--data-dir", restored.DataDirectory);
        var download = Path.Combine(restored.DataDirectory + ".unfinished", "snapshot.db");
        await Eventually.Holds(
            "the download has started",
            () => Task.FromResult(restore.IsCompleted || new FileInfo(download) is { Exists: true, Length: > 0 }),
            Deadline,
            Cancellation);
        _wire.Set(TcpProxy.Wire.Cut);
        _wire.Set(TcpProxy.Wire.Whole);
        MustSucceed(await restore);
        await restored.StartAgain(Cancellation);
        MustEqual((await All(server)).Kvs, (await All(restored)).Kvs, "key-values");
    }

    [Fact]
    public async Task Failures_name_their_remedy_and_no_credential()
    {
        MustFail(await Backup("list"), "holds no backup");
        MustFail(
            await Tool.End(
                Tool.StartGranary(_variables, ["backup", "list", S3Url.Replace(S3Server.Bucket, "absent", StringComparison.Ordinal)]),
                Cancellation),
            "does not exist: create it");
        _variables = [.. S3Server.Variables, ("AWS_ACCESS_KEY_ID", ""), ("AWS_SECRET_ACCESS_KEY", "")];
        MustFail(await Backup("list"), "no usable AWS credentials");

        _variables = [.. S3Server.Variables, ("AWS_SECRET_ACCESS_KEY", "wrong-secret")];
        await using var server = await StartOnS3("--log-level=debug");
        await Logs(server, "access was denied");
        await Put(server, "a", "1");
        var said = server.Log + await StatusOf(server) + (await Backup("list")).All;
        Assert.All((string[])[S3Server.AccessKey, "wrong-secret"], secret => Assert.DoesNotContain(secret, said, StringComparison.Ordinal));
        Assert.Equal(0, await server.Stop(Cancellation));
    }

    protected override Task<Tool> Backup(string command, params string[] arguments) =>
        Tool.End(Tool.StartGranary(_variables, ["backup", command, S3Url, .. arguments]), Cancellation);

    private async Task<Server> StartOnS3(params string[] flags)
    {
        var server = Server.NotStarted(Product.Granary, ["--engine=embedded", .. BackupFlags, $"--backup-url={S3Url}", .. flags]);
        Array.ForEach(_variables, variable => server.Variables[variable.Name] = variable.Value);
        await server.StartAgain(Cancellation);
        return server;
    }
}
