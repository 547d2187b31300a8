using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;

namespace Granary.Configuration.Tests;

/// <summary>An application's settings track the store across server failures.</summary>
public sealed class ConfigurationTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task Settings_are_the_keys_below_the_prefix_and_change_with_them(Product product)
    {
        await using var server = await Server.Start(product, Cancellation);
        await using var client = new GranaryClient(server.Address);
        await client.PutAsync("config/Shop/Color", "blue", cancellationToken: Cancellation);
        await client.PutAsync("config/Shop:Size", "3", cancellationToken: Cancellation);
        await client.PutAsync("other/Shop/Color", "red", cancellationToken: Cancellation);
        using var configuration = Built(new ConfigurationBuilder().AddGranary("config/", server.Address));
        await using var services = new ServiceCollection().Configure<Shop>(configuration.Root.GetSection("Shop")).BuildServiceProvider();
        var shop = services.GetRequiredService<IOptionsMonitor<Shop>>();
        List<Shop> seen = [shop.CurrentValue];
        using var registration = shop.OnChange(now =>
        {
            lock (seen)
            {
                seen.Add(now);
            }
        });

        await client.Txn().Then(Op.Put("config/Shop/Color", "green"), Op.Put("config/Shop/Size", "4")).CommitAsync(Cancellation);
        await Eventually.Holds("it is seen", () => Task.FromResult(Seen() == 2), Generous, Cancellation);
        await client.PutAsync("other/Shop/Color", "black", cancellationToken: Cancellation);
        await client.DeleteAsync("config/Shop/Color", cancellationToken: Cancellation);
        await Eventually.Holds("all is seen", () => Task.FromResult(Seen() == 3), Generous, Cancellation);
        lock (seen)
        {
            Assert.Equal([new Shop("blue", 3), new Shop("green", 3), new Shop(null, 3)], seen);
        }

        // Two keys map to this setting. Deleting one makes the other's value apply.
        await client.DeleteAsync("config/Shop:Size", cancellationToken: Cancellation);
        await Eventually.Holds(
            "the other key counts", () => Task.FromResult(shop.CurrentValue == new Shop(null, 4)), Generous, Cancellation);

        int Seen()
        {
            lock (seen)
            {
                return seen.Count;
            }
        }
    }

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task Settings_stay_while_the_server_is_away_and_catch_up_even_over_a_compaction(Product product)
    {
        await using var server = await Server.Start(product, Cancellation);
        await using var proxy = TcpProxy.To(new Uri(server.Address).Port);
        await using var client = new GranaryClient(server.Address);
        await client.PutAsync("config/a", "1", cancellationToken: Cancellation);
        await client.PutAsync("config/b", "1", cancellationToken: Cancellation);
        using var configuration = Built(new ConfigurationBuilder().AddGranary("config/", $"http://127.0.0.1:{proxy.Port}"));
        proxy.Set(TcpProxy.Wire.Cut);
        await client.DeleteAsync("config/a", cancellationToken: Cancellation);
        var last = await client.PutAsync("config/b", "2", cancellationToken: Cancellation);
        await client.CompactAsync(last.Revision, waitForRemoval: true, Cancellation);
        Assert.Equal(("1", "1"), (configuration.Root["a"], configuration.Root["b"]));

        proxy.Set(TcpProxy.Wire.Whole);
        await Eventually.Holds(
            "it has caught up",
            () => Task.FromResult((configuration.Root["a"], configuration.Root["b"]) == (null, "2")),
            Generous,
            Cancellation);
        await client.PutAsync("config/b", "3", cancellationToken: Cancellation);
        await Eventually.Holds("it resumes", () => Task.FromResult(configuration.Root["b"] == "3"), Generous, Cancellation);
    }

    [Fact]
    public void Without_a_server_the_start_fails_and_says_what_to_do()
    {
        var address = $"http://127.0.0.1:{LoopbackPorts.Take()}";
        var failed = Assert.Throws<InvalidOperationException>(() => new ConfigurationBuilder()
            .AddGranary("config/", source =>
            {
                source.Client.Endpoints.Add(address);
                source.LoadTimeout = TimeSpan.FromSeconds(1);
            })
            .Build());
        Assert.Contains(address, failed.Message, StringComparison.Ordinal);
        Assert.Contains(nameof(GranaryConfigurationSource.IsOptional), failed.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task An_optional_source_loads_when_the_server_starts_and_a_failing_handler_stops_nothing(Product product)
    {
        await using var server = Server.NotStarted(product);
        List<Exception> errors = [];
        using var configuration = Built(new ConfigurationBuilder().AddGranary("config/", source =>
        {
            source.Client.Endpoints.Add(server.Address);
            source.Client.CallTimeout = TimeSpan.FromSeconds(1);
            source.LoadTimeout = TimeSpan.FromSeconds(1);
            source.IsOptional = true;
            source.OnError = exception =>
            {
                lock (errors)
                {
                    errors.Add(exception);
                }

                throw new InvalidOperationException("One who is told of errors.");
            };
        }));
        Assert.Null(configuration.Root["a"]);
        using var registration = configuration.Root.GetReloadToken().RegisterChangeCallback(static _ => throw new InvalidOperationException("A handler."), null);
        await Eventually.Holds("it is reported", () => Task.FromResult(Told<GranaryException>()), Generous, Cancellation);

        await server.StartAgain(Cancellation);
        await using var client = new GranaryClient(server.Address);
        await client.PutAsync("config/a", "1", cancellationToken: Cancellation);
        await Eventually.Holds("it is there", () => Task.FromResult(configuration.Root["a"] == "1"), Generous, Cancellation);
        await client.PutAsync("config/a", "2", cancellationToken: Cancellation);
        await Eventually.Holds("it changes", () => Task.FromResult(configuration.Root["a"] == "2"), Generous, Cancellation);
        Assert.True(Told<AggregateException>());

        bool Told<T>()
        {
            lock (errors)
            {
                return errors.Any(static error => error is T);
            }
        }
    }

    private static Disposable Built(IConfigurationBuilder builder) => new(builder.Build());

    private sealed record Shop(string? Color, int Size)
    {
        public Shop()
            : this(null, 0)
        {
        }
    }

    private sealed record Disposable(IConfigurationRoot Root) : IDisposable
    {
        public void Dispose() => ((IDisposable)Root).Dispose();
    }
}
