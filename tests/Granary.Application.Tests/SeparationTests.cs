using System.Collections.Concurrent;
using Google.Protobuf.WellKnownTypes;
using Granary.Client;
using Granary.Grains.Hosting;
using Granary.Grains.Replication;
using Granary.Orleans;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans.Streams;

namespace Granary.Application.Tests;

/// <summary>The store and the application do not change each other.</summary>
public sealed class SeparationTests : EmbeddedTest
{
    [Fact]
    public async Task Filters_reject_the_calls_of_the_application_and_of_clients_but_not_those_of_the_store()
    {
        var settings = NewServer();
        settings["listen-orleans-url"] = $"http://127.0.0.1:{LoopbackPorts.Take()}";
        ConcurrentBag<string> rejected = [];
        var host = await Start(settings, silo => silo.AddIncomingGrainCallFilter(Reject).AddOutgoingGrainCallFilter(Reject));
        var store = StoreOf(host);

        await using var lease = await store.GrantLeaseAsync(TimeSpan.FromMinutes(1), Cancellation);
        await Eventually.Holds("an order is billed", OrderIsBilled, Generous, Cancellation);
        await AwaitKey(host, "shipped/1");
        Assert.Equal(["IDeliveryExtension", "IGranarySubscriber"], rejected.Distinct().Order());

        await Assert.ThrowsAsync<UnauthorizedAccessException>(() => Cart(host, "cart").Add());
        await using var client = await OrleansClientHost.Connect(
            [host.OrleansGateway!], host.OrleansClusterId, static builder => builder.Services.AddGranarySerialization());
        await Assert.ThrowsAnyAsync<Exception>(() => client.Store.PutAsync("denied", "", cancellationToken: Cancellation));
        Assert.Null(await store.GetAsync("denied", Cancellation));
        var silo = host.Services.GetRequiredService<ILocalSiloDetails>().SiloAddress.ToParsableString();
        await Assert.ThrowsAsync<UnauthorizedAccessException>(async () => await client.Grains.GetGrain<IReplicaGrain>(silo).Phase());

        Task Reject(IGrainCallContext call)
        {
            if (call.InterfaceMethod.DeclaringType!.FullName!.StartsWith("Orleans.", StringComparison.Ordinal))
            {
                return call.Invoke();
            }

            rejected.Add(call.InterfaceMethod.DeclaringType.Name);
            throw new UnauthorizedAccessException("The call has no tenant.");
        }

        async Task<bool> OrderIsBilled()
        {
            await store.PutAsync("orders/1", "", cancellationToken: Cancellation);
            return await store.GetAsync("billed/1", Cancellation) is not null;
        }
    }

    [Fact]
    public async Task A_protobuf_argument_is_copied()
    {
        var message = new StringValue { Value = "sent" };

        await GrainsOf(await Start(NewServer())).GetGrain<IProbeGrain>("probe").Overwrite(message);

        Assert.Equal("sent", message.Value);
    }

    [Fact]
    public async Task Only_the_warnings_of_libraries_are_hidden()
    {
        var loggers = (await Start(NewServer())).Services.GetRequiredService<ILoggerFactory>();
        string[] own = ["OrleansShop.Cart", "Orleans.Shop.Cart", "Orleans.Grains.Cart", "GrpcGreeter", "MicrosoftSync.Job", "Pollyanna"];
        string[] libraries = ["Orleans.Runtime.Catalog", "Orleans.Grain", "Grpc.AspNetCore.Server", "Microsoft.AspNetCore.Http", "Polly"];

        Assert.Equal(own, own.Concat(libraries).Where(category => loggers.CreateLogger(category).IsEnabled(LogLevel.Warning)));
    }

    [Fact]
    public async Task A_plain_member_gets_no_reminders_stream_queues_or_subscriptions()
    {
        var members = NewMembers(2);
        string[] flags = [.. members[1].Where(static flag => flag.Key != "log-level").Select(static flag => $"--{flag.Key}={flag.Value}")];
        await using var plain = TestSupport.Server.NotStarted(Product.Granary, flags);
        var starting = Start(members[0], static silo => silo.AddMemoryStreams("prices").AddGranaryGrainStorage("PubSubStore"));
        await plain.StartAgain(Cancellation);
        await using var host = await starting;
        var prices = host.Services.GetRequiredService<IClusterClient>().GetStreamProvider("prices");
        var keys = Enumerable.Range(0, 20).Select(static index => $"key-{index}").ToList();

        foreach (var key in keys)
        {
            await Cart(host, key).Remind();
            await GrainsOf(host).GetGrain<IProbeGrain>(key).SubscribeToPrices();
            await prices.GetStream<int>(key).OnNextAsync(1);
        }

        await Task.WhenAll(keys.SelectMany(key => new[] { AwaitKey(host, $"ticks/{key}"), AwaitKey(host, $"prices/{key}") }));
        var subscriptions = KeyRange.Prefix("orleans/granary/storage/PubSubStore/");
        var stored = await StoreOf(host).RangeAsync(subscriptions, cancellationToken: Cancellation);
        Assert.Equal(keys.Count, stored.Count);
    }
}
