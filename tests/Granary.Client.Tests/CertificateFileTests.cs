namespace Granary.Client.Tests;

/// <summary>Certificate files may hold chains, and may be renewed while the client runs.</summary>
public sealed class CertificateFileTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("granary-client-").FullName;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task A_renewed_chain_and_CA_file_are_used(Product product)
    {
        var root = new Authority(_directory, "root");
        var (certificateFile, keyFile) = root.Issue("server");
        var address = $"https://127.0.0.1:{LoopbackPorts.Take()}";
        await using var server = await Server.Start(
            product,
            Cancellation,
            "--listen-client-urls", address, "--advertise-client-urls", address, "--cert-file", certificateFile, "--key-file", keyFile,
            "--client-cert-auth", "--trusted-ca-file", root.CertificateFile);

        var former = new Authority(_directory, "former");
        var used = former.Issue("used");
        var log = new RecordedLog();
        using var loggers = new Microsoft.Extensions.Logging.LoggerFactory([log]);
        var options = new GranaryClientOptions { LoggerFactory = loggers, CallTimeout = Generous };
        options.UseConnectionString(
            $"{address};CaFile={former.CertificateFile};CertificateFile={used.CertificateFile};KeyFile={used.KeyFile}");
        await using var client = new GranaryClient(options);
        var reading = client.GetAsync("a", Cancellation);
        await Eventually.Holds("the setting is named", () => Task.FromResult(log.CountOf("Check CaFile") > 0), Generous, Cancellation);

        var renewed = new Authority(_directory, "intermediate", above: root).Issue("renewed", hasChain: true);
        File.Move(renewed.CertificateFile, used.CertificateFile, overwrite: true);
        await Eventually.Holds("half a renewal is logged", () => Task.FromResult(log.CountOf("Set KeyFile") > 0), Generous, Cancellation);
        File.Move(renewed.KeyFile, used.KeyFile, overwrite: true);
        File.Copy(root.CertificateFile, $"{former.CertificateFile}.new");
        File.Move($"{former.CertificateFile}.new", former.CertificateFile, overwrite: true);
        Assert.Null(await reading);
    }
}
