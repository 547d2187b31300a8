extern alias shop;

using System.Net;
using System.Security.Cryptography;
using System.Text.RegularExpressions;
using Microsoft.AspNetCore.Mvc.Testing;

namespace Granary.Samples.Tests;

public sealed class ShopTests : SampleTest
{
    private static readonly string Folder = Path.Combine(Repository.Root, "samples", "Shop");

    [Fact]
    public async Task Parallel_test_hosts_each_have_their_own_store()
    {
        await using var factory = new WebApplicationFactory<shop::Program>();
        await using var other = new WebApplicationFactory<shop::Program>();
        var impatient = other.WithWebHostBuilder(static web => web.UseSetting("Shop:CartLifetime", "00:00:01"));
        factory.UseKestrel(static kestrel => kestrel.Listen(IPAddress.Loopback, port: 0));
        var shops = await Task.WhenAll(Task.Run(factory.CreateClient), Task.Run(impatient.CreateClient));

        await Buy(shops[0], shops[0]);
        await ExtendAndErase(shops[0]);

        Assert.Equal(HttpStatusCode.NotFound, (await shops[1].PostAsync("/carts/1/tea", content: null, Cancellation)).StatusCode);
        await FillCart(shops[1]);
        await AwaitText(shops[1], "/carts/1", "[]");
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task One_command_runs_three_instances_that_keep_their_orders_across_a_stop()
    {
        await using var scratch = Server.NotStarted(Product.Granary);
        var ports = Enumerable.Range(0, 9).Select(static _ => LoopbackPorts.Take()).ToList();
        var shops = ports[..3].ConvertAll(static port => new HttpClient { BaseAddress = new Uri($"http://127.0.0.1:{port}") });
        (string, string)[] variables = [("SHOP_PORTS", string.Join(' ', ports)), ("SHOP_DATA", scratch.Home)];

        await Run(() => Buy(shops[0], shops[1]));
        await Run(() => Task.WhenAll(AwaitText(shops[2], "/orders/1", "tea"), AwaitText(shops[2], "/carts/1", "[]")));

        async Task Run(Func<Task> use)
        {
            await using var script = new Daemon(Tool.Start($"{Folder}/run-three", ["--no-build"], variables)) { KillsProcessTree = true };
            await Task.WhenAll(shops.Select(static one => AwaitText(one, "/health", "Healthy")));
            await use();
            await script.Stop(Cancellation);
            Assert.DoesNotContain(script.Lines, static line => line.Contains("may have lost state", StringComparison.Ordinal));
        }
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task The_settings_of_the_StatefulSet_form_a_cluster()
    {
        await using var scratch = Server.NotStarted(Product.Granary);
        var manifest = await File.ReadAllTextAsync($"{Folder}/statefulset.yaml", Cancellation);
        await File.WriteAllTextAsync($"{scratch.Home}/secret", RandomNumberGenerator.GetHexString(64), Cancellation);
        Dictionary<string, int> ports = [];
        await using Sample first = Start("shop-0"), second = Start("shop-1"), third = Start("shop-2");

        await Task.WhenAll(first.Get("health", Cancellation), second.Get("health", Cancellation), third.Get("health", Cancellation));

        await Buy(first.Http, third.Http);
        var stranger = await Tool.Granary(Cancellation, "status", "--endpoint", OnLoopback("shop-0.shop-peers:2379"));
        Assert.Contains("--secret-file", stranger.Error, StringComparison.Ordinal);

        // Each port of each pod becomes a port on loopback.
        Sample Start(string pod)
        {
            var own = manifest.Replace("$(Granary__Name)", pod).Replace("[::]", $"{pod}.shop-peers");
            own = own.Replace("/data", $"{scratch.Home}/{pod}").Replace("/etc/granary", scratch.Home);
            own = Regex.Replace(own, @"shop-\d\.shop-peers:\d+", address => OnLoopback(address.Value));
            var settings = Regex.Matches(own, @"name: (Granary__\w+), value: ""(.*)""")
                .Select(static setting => $"--{setting.Groups[1].Value.Replace("__", ":")}={setting.Groups[2]}");
            var url = $"http://{OnLoopback(pod)}";
            return Sample.Run("Shop", url, [$"--urls={url}", $"--contentRoot={Folder}", $"--Granary:Name={pod}", .. settings]);
        }

        string OnLoopback(string address)
        {
            ports.TryAdd(address, LoopbackPorts.Take());
            return $"127.0.0.1:{ports[address]}";
        }
    }

    private static async Task FillCart(HttpClient instance)
    {
        (await instance.PutAsync("/prices/tea/250", content: null, Cancellation)).EnsureSuccessStatusCode();
        (await instance.PostAsync("/carts/1/tea", content: null, Cancellation)).EnsureSuccessStatusCode();
    }

    private static async Task Buy(HttpClient instance, HttpClient other)
    {
        await FillCart(instance);
        Assert.Equal("""{"1":250}""", await other.GetStringAsync("/carts?minCents=250", Cancellation));
        Assert.Equal("""{"customers":["1"],"nextPage":null}""", await other.GetStringAsync("/customers", Cancellation));
        (await other.PostAsync("/orders/1", content: null, Cancellation)).EnsureSuccessStatusCode();
        await AwaitText(instance, "/orders/1", "\"products\":[\"tea\"],\"cents\":250");
        await AwaitText(other, "/prices/tea", "\"250\"");
        Assert.Equal("[]", await other.GetStringAsync("/failed-orders", Cancellation));
        (await other.PostAsync("/failed-orders/retry", content: null, Cancellation)).EnsureSuccessStatusCode();
    }

    private static async Task ExtendAndErase(HttpClient instance)
    {
        await FillCart(instance);
        foreach (var changed in (int[])[1, 0])
        {
            using var extension = await instance.PostAsync("/carts/extension/holidays?days=7", content: null, Cancellation);
            Assert.Contains($"\"changed\":{changed}", await extension.Content.ReadAsStringAsync(Cancellation), StringComparison.Ordinal);
        }

        (await instance.DeleteAsync("/customers/1", Cancellation)).EnsureSuccessStatusCode();
        Assert.Equal("[]", await instance.GetStringAsync("/carts/1", Cancellation));
        Assert.Equal("[]", await instance.GetStringAsync("/orders/1", Cancellation));
    }

    private static Task AwaitText(HttpClient instance, string path, string text)
    {
        return Eventually.Holds($"{path} has {text}", HasText, Extended, Cancellation);

        async Task<bool> HasText()
        {
            try
            {
                return (await instance.GetStringAsync(path, Cancellation)).Contains(text, StringComparison.Ordinal);
            }
            catch (HttpRequestException starting) when (starting.HttpRequestError == HttpRequestError.ConnectionError)
            {
                return false;
            }
        }
    }
}
