namespace Granary.TestSupport;

/// <summary>A SeaweedFS child process that serves S3 on loopback, checks signatures, and has one bucket.</summary>
public sealed class S3Server : IAsyncDisposable
{
    public const string Bucket = "backups";
    public const string AccessKey = "AKIAGRANARYTESTKEYID";
    public const string SecretKey = "granary-test-secret-0123456789abcdefghij";

    private static readonly TimeSpan Deadline = TimeSpan.FromSeconds(120);

    // Nothing listens there, so a request that is meant for another host fails on loopback.
    private static readonly string ClosedProxy = $"http://127.0.0.1:{LoopbackPorts.Take()}";

    private readonly string _directory = Directory.CreateTempSubdirectory("granary-s3-").FullName;
    private readonly int _filerPort = LoopbackPorts.Take();
    private readonly Daemon _daemon;

    private S3Server(string program)
    {
        var config = Path.Combine(_directory, "s3.json");
        File.WriteAllText(config, $$"""{"identities":[{"name":"granary","credentials":[{"accessKey":"{{AccessKey}}","secretKey":"{{SecretKey}}"}],"actions":["Admin"]}]}""");
        string[] otherPorts = ["master.port", "master.port.grpc", "volume.port", "volume.port.grpc", "filer.port.grpc", "s3.port.grpc"];
        _daemon = new Daemon(Tool.Start(
            program,
            [
                $"-logdir={_directory}", "server", $"-dir={_directory}", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.peers=none", "-master.telemetry=false",
                "-master.volumeSizeLimitMB=256", "-volume.max=32", "-volume.preStopSeconds=0", "-s3", $"-s3.config={config}", $"-s3.port={Port}", "-s3.port.iceberg=0",
                $"-filer.port={_filerPort}", $"-filer.localSocket={_directory}/filer.sock", $"-s3.localSocket={_directory}/s3.sock",
                .. otherPorts.Select(static name => $"-{name}={LoopbackPorts.Take()}"),
            ]));
    }

    public int Port { get; } = LoopbackPorts.Take();

    /// <summary>The environment of a client. It keeps the AWS SDK from reading the user's profiles and from reaching any other host.</summary>
    public static (string Name, string Value)[] Variables =>
    [
        ("AWS_ACCESS_KEY_ID", AccessKey), ("AWS_SECRET_ACCESS_KEY", SecretKey), ("AWS_SESSION_TOKEN", ""), ("AWS_REGION", "us-east-1"),
        ("AWS_EC2_METADATA_DISABLED", "true"), ("AWS_SHARED_CREDENTIALS_FILE", "/dev/null"), ("AWS_CONFIG_FILE", "/dev/null"), ("NO_PROXY", "127.0.0.1"), ("no_proxy", "127.0.0.1"),
        .. ((string[])["HTTP_PROXY", "http_proxy", "HTTPS_PROXY", "https_proxy"]).Select(static name => (name, ClosedProxy)),
    ];

    public static async Task<S3Server> Start(CancellationToken cancellationToken)
    {
        var server = new S3Server(Needs.Use(Need.SeaweedFS));
        try
        {
            await Eventually.Holds("SeaweedFS accepts objects", () => server.IsReady(cancellationToken), Deadline, cancellationToken);
            return server;
        }
        catch
        {
            await server.DisposeAsync();
            throw;
        }
    }

    /// <summary>A backup URL in the bucket, which reaches the server through a port.</summary>
    public static string UrlOf(string prefix, int port) => $"s3://{Bucket}/{prefix}?endpoint=http://127.0.0.1:{port}";

    /// <summary>Stores an object through SeaweedFS' own API, which needs no signature.</summary>
    public async Task Put(HttpClient http, string key, byte[] content, CancellationToken cancellationToken)
    {
        using var body = new ByteArrayContent(content);
        using var response = await http.PutAsync($"http://127.0.0.1:{_filerPort}/buckets/{Bucket}/{key}", body, cancellationToken);
        if (!response.IsSuccessStatusCode)
        {
            throw new HttpRequestException($"SeaweedFS responded to a put of {key} with {response.StatusCode}: {await response.Content.ReadAsStringAsync(cancellationToken)}");
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _daemon.DisposeAsync();
        Directory.Delete(_directory, recursive: true);
    }

    // The first object also creates the bucket and its volumes.
    private async Task<bool> IsReady(CancellationToken cancellationToken)
    {
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        try
        {
            using var anonymous = await http.GetAsync($"http://127.0.0.1:{Port}/", cancellationToken);
            await Put(http, "ready", new byte[4096], cancellationToken);
            return true;
        }
        catch (HttpRequestException)
        {
            return _daemon.HasExited ? throw new InvalidOperationException($"SeaweedFS has exited:\n{string.Join('\n', _daemon.Lines)}") : false;
        }
    }
}
