using System.Collections.Concurrent;
using System.Diagnostics;
using Granary.Client;
using Granary.Streams.Subscribers;
using Granary.TestSupport;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.Storage;

namespace Granary.Streams.Tests;

public sealed class EmbeddedServerTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task The_span_of_a_handler_links_to_the_commit_in_the_trace_of_the_write()
    {
        var (started, handlers) = (new ConcurrentQueue<Activity>(), new ConcurrentQueue<Activity?>());
        var trace = ActivityTraceId.CreateRandom();
        using var listener = new ActivityListener
        {
            ShouldListenTo = static source => source.Name.StartsWith("Granary", StringComparison.Ordinal),
            Sample = (ref span) => span.Parent.TraceId == trace ? ActivitySamplingResult.AllDataAndRecorded : ActivitySamplingResult.None,
            ActivityStarted = started.Enqueue,
        };
        ActivitySource.AddActivityListener(listener);
        var script = new Script();
        script.OnRun = grain => SiloTest.StreamOf(grain, "jobs/").SubscribeAsync(script.Recorder);
        var calls = 0;
        script.Recorder.Before = _ =>
        {
            handlers.Enqueue(Activity.Current);
            return Interlocked.Increment(ref calls) == 1 ? throw new IOException() : Task.CompletedTask;
        };
        await using var host = await Start(silo => silo.Services.AddSingleton<Func<string, Script>>(_ => script));
        await host.Services.GetRequiredService<IGrainFactory>().GetGrain<IScriptedGrain>("explicit").Run();

        using (new Activity("request").SetParentId(trace, ActivitySpanId.CreateRandom(), ActivityTraceFlags.Recorded).Start())
        {
            await host.Services.GetRequiredService<IGranaryClient>().PutAsync("jobs/implicit", "", cancellationToken: Cancellation);
        }

        await script.Recorder.Receives("jobs/implicit", "jobs/implicit");
        var commit = Assert.Single(started, static span => span.OperationName == "commit");
        Assert.All(handlers, span => Assert.Equal(
            ("stream delivery", trace, commit.SpanId), (span!.OperationName, span.TraceId, span.Links.Single().Context.SpanId)));
        Assert.All(handlers, static span => Assert.Equal("stream delivery scripted", span!.DisplayName));
        Assert.Equal(
            ["scripted/explicit prefix \"jobs/\"", "scripted/implicit key \"jobs/implicit\""],
            handlers.Select(static span => $"{span!.GetTagItem("granary.subscriber")} {span.GetTagItem("granary.stream")}").Distinct()
                .Order());
        Assert.Equal([1, 1, 2], handlers.Select(static span => (int)span!.GetTagItem("granary.delivery.attempt")!).Order());
        Assert.Equal(2, started.Count(span => span.OperationName == "delivery wait" && span.ParentSpanId == commit.SpanId));
    }

    [Fact]
    public async Task A_subscriber_of_all_states_does_not_get_its_own()
    {
        var script = new Script();
        script.OnRun = grain => SiloTest.StreamOf(grain, "orleans/granary/storage/").SubscribeAsync(script.Recorder);
        await using var host = await Start(silo => silo.Services.AddSingleton<Func<string, Script>>(_ => script));
        var cluster = host.Services.GetRequiredService<IClusterClient>();
        var subscriber = cluster.GetGrain<IScriptedGrain>("g");
        await subscriber.Run();

        var storage = host.Services.GetRequiredKeyedService<IGrainStorage>("PubSubStore");
        await storage.WriteStateAsync("s", subscriber.GetGrainId(), new GrainState<string>(""));
        await storage.WriteStateAsync("s", GrainId.Create("scripted", "a/scripted/g"), new GrainState<string>(""));

        await script.Recorder.Receives("orleans/granary/storage/PubSubStore/s/scripted/a/scripted/g/state");
    }

    [Fact]
    public async Task An_application_with_a_retry_limit_does_not_start_without_the_callback()
    {
        var failure = await Assert.ThrowsAnyAsync<Exception>(
            static () => Start(static silo => silo.AddGranaryDurableSubscriptions(static options => options.RetryLimit = 3)));
        Assert.Contains("OnRetryLimit", failure.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_application_that_stops_stores_its_checkpoints()
    {
        var (directory, script) = (Directory.CreateTempSubdirectory("granary-streams-"), new Script());
        try
        {
            // The second event proves that the first was acknowledged.
            await Run("teams/a/1", "teams/a/2");
            await Run("teams/a/3");
            Assert.Single(script.Recorder.Entries, "teams/a/1");
        }
        finally
        {
            directory.Delete(recursive: true);
        }

        async Task Run(params string[] keys)
        {
            await using var host = await Start(
                silo => silo.AddGranaryDurableSubscriptions(static options => options.CheckpointInterval = Extended)
                    .Services.AddSingleton<Func<string, Script>>(_ => script),
                Path.Combine(directory.FullName, "data"));
            foreach (var key in keys)
            {
                await host.Services.GetRequiredService<IGranaryClient>().PutAsync(key, "", cancellationToken: Cancellation);
                await Recorder.Until(key, () => script.Recorder.Entries.Contains(key));
            }
        }
    }

    private static async Task<Application> Start(Action<ISiloBuilder> configure, string? directory = null)
    {
        var storage = directory is null ? "--engine=memory" : $"--data-dir={directory}";
        var host = FlaggedApplication.Build([storage, $"--listen-client-urls=http://127.0.0.1:{LoopbackPorts.Take()}"], configure);
        try
        {
            await host.StartAsync(Cancellation);
            return new Application(host);
        }
        catch
        {
            host.Dispose();
            throw;
        }
    }

    private sealed class Application(IHost host) : IAsyncDisposable
    {
        public IServiceProvider Services => host.Services;

        public async ValueTask DisposeAsync()
        {
            await host.StopAsync();
            host.Dispose();
        }
    }
}
