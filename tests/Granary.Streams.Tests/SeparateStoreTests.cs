using Granary.Client;
using Granary.Streams.Reading;
using Granary.Streams.Remote;
using Granary.TestSupport;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans.Streams;

namespace Granary.Streams.Tests;

/// <summary>What only happens to silos whose store is elsewhere.</summary>
public abstract class SeparateStoreTests(Product separate) : SiloTest(separate)
{
    [Fact]
    public async Task Every_kind_of_subscription_learns_of_a_replaced_store_and_continues_in_it()
    {
        Array.ForEach(Keys("old/", 200), key => Store.Put(key));
        await Start();
        var ofService = await SubscribeClient(Cluster.Silos[0].ServiceProvider.GetRequiredService<IClusterClient>());
        Recorder[] ofPrefix = [await Subscribe("g", "a/"), ofService];
        var kept = ScriptOf("kept").Recorder;
        var lost = ScriptOf("lost").Recorder;
        Store.Put("a/1", "jobs/kept", "jobs/lost");
        await Task.WhenAll(ofPrefix.Append(kept).Append(lost).Select(static recorder => recorder.IsCalled(1)));

        await Remote.Replace(() => Store.Put("jobs/kept"));

        await Task.WhenAll(ofPrefix.Select(static recorder => recorder.Receives("a/1", "reset")));
        await kept.Receives("jobs/kept", "reset", "jobs/kept");
        Assert.InRange(Store.Put("a/2", "jobs/kept", "jobs/lost"), 1, 200);
        await Task.WhenAll(ofPrefix.Select(static recorder => recorder.Receives("a/1", "reset", "a/2")));
        await kept.Receives("jobs/kept", "reset", "jobs/kept", "jobs/kept");
        await Recorder.Until("the grain without a key continues", () => lost.Commits.Count == 2);
    }

    [Fact]
    public async Task An_Orleans_client_cannot_read_the_store_through_the_application()
    {
        await Start();

        var refused = await Assert.ThrowsAsync<NotSupportedException>(() => SubscribeClient(Cluster.Client));

        Assert.Contains("IGranaryClient", refused.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_replaced_store_is_reported_even_if_it_refuses_the_login_at_first()
    {
        var cancellation = TestContext.Current.CancellationToken;
        var revision = Store.Put("a/1");
        await Remote.RequireLogin("secret");
        await using var client = new GranaryClient(
            new GranaryClientOptions { Endpoints = { Remote.Address }, UserName = "root", Password = "secret" });
        using var services = new ServiceCollection().AddLogging(logging => logging.AddProvider(Warnings)).BuildServiceProvider();
        var source = ActivatorUtilities.CreateInstance<ClientSource>(services, client, ReservedKeys.Default);
        using var cursor = source.Open(ReservedKeys.Under("a/"), revision);
        cursor.Acknowledge(await cursor.Read(cancellation));

        // etcd does not respond to a token until it has applied as many entries as the store that issued it.
        await Remote.Replace(() =>
        {
            Array.ForEach(Keys("new/", 40), key => Store.Put(key));
            return Remote.RequireLogin("other");
        });

        // A refusal that names the new cluster reports the reset already.
        var reading = ReadOn();
        await Recorder.Until("the watch is refused", () => Warnings.CountOf("to this silo") > 0 || reading.IsCompleted);
        await Remote.ChangePassword("other", "secret");

        await Assert.ThrowsAsync<StoreResetException>(() => reading.WaitAsync(Generous, cancellation));

        async Task ReadOn()
        {
            while (true)
            {
                cursor.Acknowledge(await cursor.Read(cancellation));
            }
        }
    }

    [Fact]
    public async Task A_service_leaves_the_default_keys_to_replicas_that_have_not_claimed_them()
    {
        Store.Put(ReservedKeys.Default.ImplicitStarts + "other/jobs");

        await Start();

        Assert.NotEmpty(Store.Read("orleans/tests/streams/implicit/"));
    }

    [Fact]
    public async Task A_reset_is_reported_even_if_the_silo_that_noticed_it_stops_first()
    {
        await Start();
        var recorder = await Subscribe("g", "a/");
        await Checkpointed(Store.Put("a/1"), lagging: 0, explicitPartitions: 1);
        recorder.IsFailing = true;
        await Remote.Replace(static () => { });
        await recorder.IsCalled(2);

        await Restart(() => recorder.IsFailing = false);

        await recorder.Receives("a/1", "reset");
    }

    [Fact]
    public async Task Two_services_with_the_same_grain_types_each_get_every_change()
    {
        await Start();
        var ofFirst = await Subscribe("g", "a/");
        await Restart(() => ServiceId = "second");
        var job = ScriptOf("1").Recorder;
        Store.Put("jobs/1", "a/1");
        await job.Receives("jobs/1");
        Assert.NotEmpty(Store.Read("orleans/second/streams/implicit/"));
        Assert.DoesNotContain("scripted/g", Delivered(Cluster.Silos[0]));

        await Restart(() => ServiceId = "tests");

        await job.Receives("jobs/1", "jobs/1");
        await ofFirst.Receives("a/1");
    }

    [Fact]
    public async Task A_service_keeps_its_own_keys_when_the_default_ones_become_free()
    {
        Store.Put([.. "other"u8], ReservedKeys.Default.Service);
        await Start();

        await Restart(() =>
        {
            Store.Delete(ReservedKeys.Default.Service);
            Store.Put("jobs/1");
        });

        await ScriptOf("1").Recorder.Receives("jobs/1");
    }

    [Fact]
    public async Task Changes_during_lost_connections_arrive_once_and_in_order()
    {
        await Start();
        var recorder = await Subscribe("g", "teams/");
        var keys = Keys("teams/a/", 60);
        for (var i = 0; i < keys.Length; i++)
        {
            Store.Put(keys[i]);
            if (i % 20 == 10)
            {
                await recorder.Receives(keys[..(i + 1)]);
                Remote.Proxy.CloseOpenConnections();
            }
        }

        await recorder.Receives(keys);
        await ScriptOf("a").Recorder.Receives(keys);
    }

    [Fact]
    public async Task A_grain_that_falls_out_of_the_shared_watch_continues_from_history()
    {
        await Start();
        var stalled = ScriptOf("a").Recorder;
        stalled.IsFailing = true;
        var keys = Keys("teams/a/", 40);
        Array.ForEach(keys, key => Store.Put(new byte[300_000], key));
        Store.Put("teams/b/1");
        await ScriptOf("b").Recorder.Receives("teams/b/1");

        stalled.IsFailing = false;

        await stalled.Receives(keys);
    }

    private static async Task<Recorder> SubscribeClient(IClusterClient client)
    {
        var recorder = new Recorder();
        await client.GetStreamProvider(CommitStream.ProviderName).GetStream<Commit>(CommitStream.OfPrefix("a/")).SubscribeAsync(recorder);
        return recorder;
    }

    public sealed class OnGranary() : SeparateStoreTests(Product.Granary);

    [Trait(Tier.Name, Tier.Full)]
    [Needs(Need.Etcd)]
    public sealed class OnEtcd() : SeparateStoreTests(Product.Etcd);
}
