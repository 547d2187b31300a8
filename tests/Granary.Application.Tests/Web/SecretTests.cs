using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Granary.Client;
using Granary.TestShop;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Granary.Application.Tests.Web;

/// <summary><c>Granary:Secret</c> admits the application's instances and clients, and no other program.</summary>
public sealed class SecretTests : WebTest
{
    private readonly string _secret = RandomNumberGenerator.GetHexString(64);

    [Fact]
    public async Task It_admits_an_instance_without_a_disk_and_an_Orleans_client_and_no_stranger()
    {
        await File.WriteAllTextAsync(Path.Combine(ContentRoot, "secret.txt"), $"\uFEFF{_secret} \r\n", Cancellation);
        var first = await Start("Granary:Engine=memory", "Granary:SecretFile=secret.txt", Gateway());
        var diskless = await Start($"ConnectionStrings:granary={StoreUrl}", $"Granary:Secret={_secret}", Gateway());
        using var client = await StartClient($"Granary:Secret={_secret}");

        await Cart(first, "a").Add();
        await Cart(diskless, "a").Add();

        Assert.Equal(2, await Cart(client, "a").Count());
        Assert.DoesNotContain(Log.Messages, message => message.Contains("Granary:Secret") || message.Contains(_secret));
        foreach (var credentials in (string[])["", $";Secret={RandomNumberGenerator.GetHexString(64)}"])
        {
            var options = new GranaryClientOptions { CallTimeout = TimeSpan.FromSeconds(3) };
            options.UseConnectionString(StoreUrl + credentials);
            await using var stranger = new GranaryClient(options);
            var refused = await Assert.ThrowsAsync<GranaryException>(() => stranger.GetAsync("a", Cancellation));
            Assert.Contains("secret", refused.Message);
        }

        await client.StopAsync(Cancellation);
        await Stop(diskless);
    }

    [Fact]
    public async Task The_applications_own_TLS_replaces_it_on_the_silos_ports()
    {
        var issued = new Authority(ContentRoot, "silos").Issue("silo");
        using var certificate = X509Certificate2.CreateFromPemFile(issued.CertificateFile, issued.KeyFile);
        await Start(silo => silo.UseGranary().UseTls(certificate, Trust), "Granary:Engine=memory", $"Granary:Secret={_secret}", Gateway());

        using var client = await StartClient(
            $"ConnectionStrings:granary={StoreUrl};Secret={_secret}", own => own.UseTls(certificate, Trust));

        Assert.Equal(0, await Cart(client, "a").Count());
        await client.StopAsync(Cancellation);

        void Trust(global::Orleans.Connections.Security.TlsOptions tls)
        {
            tls.RemoteCertificateValidation = (remote, _, _) => remote.RawData.SequenceEqual(certificate.RawData);
            tls.OnAuthenticateAsClient = (_, handshake) => handshake.TargetHost = "silo";
        }
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task Three_rolling_deployments_replace_it_and_lose_no_call()
    {
        var (members, next) = (NewMembers(3), RandomNumberGenerator.GetHexString(64));
        var apps = await Task.WhenAll(Enumerable.Range(0, 3).Select(index => StartMember(index, [_secret])));
        var written = 0L;

        foreach (var secrets in (string[][])[[_secret, next], [next, _secret], [next]])
        {
            for (var index = 0; index < 3; index++)
            {
                var store = StoreOf(apps[(index + 1) % 3]);
                var replacing = Replace(index, secrets);
                for (; !replacing.IsCompleted; written++)
                {
                    await store.PutAsync("written", "", cancellationToken: Cancellation);
                }

                await replacing;
                await Task.WhenAll(apps.Select(app => Cart(app, "a").Add()));
            }
        }

        Assert.Equal(written, (await StoreOf(apps[0]).GetAsync("written", Cancellation))!.Version);
        Assert.Equal(27, await Cart(apps[0], "a").Count());

        async Task Replace(int index, string[] secrets)
        {
            await Stop(apps[index]);
            apps[index] = await StartMember(index, secrets);
        }

        Task<WebApplication> StartMember(int index, string[] secrets) =>
            Start([.. members[index], $"Granary:DataDir=data-{index}", .. secrets.Select((secret, at) => $"Granary:Secret:{at}={secret}")]);
    }

    [Theory]
    [InlineData("Granary:Secret=hunter2", "Granary:Secret: the secret is too weak")]
    [InlineData("Granary:Secret=changeme-changeme-changeme-changeme-changeme", "openssl rand")]
    [InlineData("Granary:SecretFile=hunter2", "Granary:SecretFile: the file does not exist")]
    [InlineData("Granary:SecretFiel=hunter2", "Did you mean Granary:SecretFile?")]
    public async Task One_that_cannot_be_used_fails_the_start_and_is_not_shown(string setting, string words)
    {
        foreach (var store in (string[])["Granary:Engine=memory", $"ConnectionStrings:granary={StoreUrl}"])
        {
            var refused = await Assert.ThrowsAsync<OrleansConfigurationException>(() => Start(store, setting));

            Assert.Contains(words, refused.Message);
            Assert.DoesNotContain(setting.Split('=')[1], refused.Message);
        }
    }

    [Fact]
    public async Task One_in_the_connection_string_is_refused_because_it_would_leave_the_silos_ports_open()
    {
        var refused = await Assert.ThrowsAsync<OrleansConfigurationException>(
            () => Start($"ConnectionStrings:granary={StoreUrl};Secret={_secret}"));

        Assert.Contains("Granary:Secret", refused.Message);
    }

    private static string Gateway() => $"Orleans:Endpoints:GatewayPort={LoopbackPorts.Take()}";

    private async Task<IHost> StartClient(string setting, Action<IClientBuilder>? configure = null)
    {
        var builder = Host.CreateApplicationBuilder([$"ConnectionStrings:granary={StoreUrl}", setting]);
        builder.Logging.ClearProviders().AddProvider(Log);
        builder.Services.AddGranaryClient(builder.Configuration["ConnectionStrings:granary"]!);
        builder.UseOrleansClient(client =>
        {
            client.UseGranaryClustering();
            configure?.Invoke(client);
        });
        var host = builder.Build();
        await host.StartAsync(Cancellation).WaitAsync(Generous, Cancellation);
        return host;
    }
}
