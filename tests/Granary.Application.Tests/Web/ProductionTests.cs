using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;
using Granary.Client;
using Microsoft.Extensions.DependencyInjection;

namespace Granary.Application.Tests.Web;

/// <summary>The procedures of the package's manual.</summary>
[Trait(Tier.Name, Tier.Full)]
public sealed class ProductionTests : WebTest
{
    [Fact]
    public async Task A_backup_restores_the_grain_state()
    {
        var backup = new Uri(Path.Combine(ContentRoot, "backup")).AbsoluteUri;
        var app = await Start($"Granary:BackupUrl={backup}", "Granary:BackupInterval=00:00:01");
        await Cart(app, "a").AddUnsaved();
        await Eventually.Holds("a base exists", async () => (await Restore("probe")).ExitCode == 0, Generous, Cancellation);
        await Stop(app);

        Assert.Equal(0, (await Restore("restored")).ExitCode);

        Assert.Equal(1, await Cart(await Start("Granary:DataDir=restored", "Orleans:ClusterId=next"), "a").Count());

        Task<Tool> Restore(string directory) =>
            Tool.Granary(Cancellation, "backup", "restore", backup, "--data-dir", Path.Combine(ContentRoot, directory));
    }

    [Fact]
    [Needs(Need.Etcd)]
    public async Task With_users_and_TLS_only_the_instances_reach_the_store_and_the_silos()
    {
        var issued = new Authority(ContentRoot, "silos").Issue("silo");
        using var certificate = X509Certificate2.CreateFromPemFile(issued.CertificateFile, issued.KeyFile);
        await using var store = TestSupport.Server.NotStarted(Product.Granary);
        var first = await Start(Secure, $"Granary:ListenClientUrls={store.Address}");
        await AuthSetup.Enable(store, Cancellation);
        var second = await Start(Secure, $"ConnectionStrings:granary=Endpoints={store.Address};UserName=root;Password=root");

        await Task.WhenAll(Enumerable.Range(0, 20).Select(order => Ship(first, $"{order}")));

        await using var anonymous = new GranaryClient(store.Address);
        await Assert.ThrowsAsync<GranaryException>(() => anonymous.GetAsync("shipped/0", Cancellation));
        await ReadGreeting([certificate]);
        await Assert.ThrowsAnyAsync<IOException>(() => ReadGreeting([]));
        await Stop(second);

        void Secure(ISiloBuilder silo) => silo.UseGranary().UseTls(certificate, tls =>
        {
            tls.RemoteCertificateValidation = (remote, _, _) => remote.RawData.SequenceEqual(certificate.RawData);
            tls.OnAuthenticateAsClient = (_, handshake) => handshake.TargetHost = "silo";
        });

        async Task ReadGreeting(X509CertificateCollection own)
        {
            using var socket = new TcpClient();
            await socket.ConnectAsync(first.Services.GetRequiredService<ILocalSiloDetails>().SiloAddress.Endpoint, Cancellation);
            await using var stream = new SslStream(socket.GetStream(), false, (_, remote, _, _) => certificate.Equals(remote));
            await stream.AuthenticateAsClientAsync($"client-{own.Count}", own, checkCertificateRevocation: false);
            await stream.ReadExactlyAsync(new byte[1], Cancellation);
        }
    }
}
