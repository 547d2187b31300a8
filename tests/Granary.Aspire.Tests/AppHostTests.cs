using System.Diagnostics;
using System.Net;
using System.Text.Json.Nodes;

namespace Granary.Aspire.Tests;

/// <summary>The executable resource in a running application.</summary>
[Trait(Tier.Name, Tier.Full)]
public sealed class AppHostTests(RunningSample sample) : IClassFixture<RunningSample>
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_referencing_project_reads_and_writes()
    {
        using var service = sample.App.CreateHttpClient("service");
        await using var store = await sample.Connect("store");

        await Send(service, HttpMethod.Put, "/notes/written/blue");
        await store.PutAsync("notes/read", "green", cancellationToken: Cancellation);

        Assert.Equal("blue", (await store.GetAsync("notes/written", Cancellation))?.Value.ToString());
        Assert.Equal("green", await Send(service, HttpMethod.Get, "/notes/read"));
    }

    [Fact]
    public async Task A_watch_streams_through_the_proxy()
    {
        await using var store = await sample.Connect("store");
        var first = await store.PutAsync("watched", "first", cancellationToken: Cancellation);
        await using var watch = store.WatchAsync(
            KeyRange.Prefix("watched"), new WatchOptions { StartRevision = first.Revision }, Cancellation).GetAsyncEnumerator(Cancellation);
        Assert.True(await watch.MoveNextAsync().AsTask().WaitAsync(RunningSample.Timeout, Cancellation));

        var second = await store.PutAsync("watched", "second", cancellationToken: Cancellation);

        Assert.True(await watch.MoveNextAsync().AsTask().WaitAsync(RunningSample.Timeout, Cancellation));
        Assert.Equal(second.Revision, watch.Current.Revision);
    }

    [Fact]
    public async Task A_silo_keeps_its_membership_state_and_directory_in_the_store()
    {
        using var service = sample.App.CreateHttpClient("service");
        await using var store = await sample.Connect("store");

        Assert.Equal("1", await Send(service, HttpMethod.Post, "/counters/apples"));
        Assert.Equal("2", await Send(service, HttpMethod.Post, "/counters/apples"));

        var rows = (await store.RangeAsync(KeyRange.Prefix("orleans/"), cancellationToken: Cancellation)).KeyValues;
        Assert.Superset(new HashSet<string> { "membership", "storage", "directory" }, rows.Select(static row => row.Key.ToString().Split('/')[2]).ToHashSet());
        var state = Assert.Single(rows, static row => row.Key.ToString().StartsWith("orleans/samples/storage/", StringComparison.Ordinal));
        Assert.Contains("apples", state.Key.ToString(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_dashboard_with_an_api_key_shows_one_trace_from_the_service_to_the_servers_commit()
    {
        using var service = sample.App.CreateHttpClient("service");
        using var dashboard = sample.Dashboard();
        Assert.Contains((await sample.Healthy("aspire-dashboard")).Snapshot.EnvironmentVariables, static variable => variable is { Name: "DASHBOARD__OTLP__AUTHMODE", Value: "ApiKey" });
        var trace = ActivityTraceId.CreateRandom();
        service.DefaultRequestHeaders.Add("traceparent", $"00-{trace}-{ActivitySpanId.CreateRandom()}-01");

        await Send(service, HttpMethod.Put, "/notes/traced/yes");

        string[] expected = ["service: KV/Put", "store: etcdserverpb.KV/Put", "store: write", "store: commit"];
        string[] spans = [];
        var error = await Record.ExceptionAsync(() => Eventually.Holds(
            "the spans have arrived",
            async () => !expected.Except(spans = await Spans(dashboard, trace)).Any(),
            TimeSpan.FromSeconds(60),
            Cancellation));
        Assert.True(error is null, $"{error?.Message} The dashboard has: {string.Join(", ", spans)}");
    }

    [Fact]
    public async Task The_dashboard_links_to_the_console()
    {
        var link = Assert.Single((await sample.Healthy("store")).Snapshot.Urls, static url => !url.IsInternal);

        Assert.Equal(
            ("Console", $"{await sample.App.GetConnectionStringAsync("store", Cancellation)}/console"),
            (link.DisplayProperties.DisplayName, link.Url));
        Assert.Contains("Granary", await PlainHttp.Get(link.Url, Cancellation), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Servers_side_by_side_have_their_own_data()
    {
        await using var store = await sample.Connect("store");
        await using var cache = await sample.Connect("cache");

        await cache.PutAsync("only/cached", "yes", cancellationToken: Cancellation);

        Assert.NotNull(await cache.GetAsync("only/cached", Cancellation));
        Assert.Null(await store.GetAsync("only/cached", Cancellation));
    }

    [Fact]
    public async Task A_missing_program_fails_only_its_resource_and_logs_the_remedy()
    {
        var failed = await sample.App.ResourceNotifications
            .WaitForResourceAsync(
                "missing", static change => change.Snapshot.State?.Text == KnownResourceStates.FailedToStart,
                Cancellation).WaitAsync(RunningSample.Timeout, Cancellation);

        var lines = sample.App.Services.GetRequiredService<ResourceLoggerService>().WatchAsync(failed.ResourceId).SelectMany(static batch => batch);
        Assert.True(
            await lines.AnyAsync(
                static line => line.Content.Contains("does not exist. Install Granary", StringComparison.Ordinal), Cancellation)
            .AsTask().WaitAsync(TimeSpan.FromSeconds(30), Cancellation));
    }

    [Theory]
    [InlineData("store", true)]
    [InlineData("cache", false)]
    public async Task Data_survives_a_restart_only_in_a_data_directory(string name, bool survives)
    {
        await using (var before = await sample.Connect(name))
        {
            await before.PutAsync("restarted", "yes", cancellationToken: Cancellation);
        }

        await Command(name, KnownResourceCommands.StopCommand, KnownResourceStates.TerminalStates);
        await Command(name, KnownResourceCommands.StartCommand, [KnownResourceStates.Running]);
        await sample.Healthy(name);

        await using var after = await sample.Connect(name);
        Assert.Equal(survives, await after.GetAsync("restarted", Cancellation) is not null);
        Assert.NotEmpty(Directory.GetFileSystemEntries(sample.DataDirectory));
    }

    private static async Task<string> Send(HttpClient client, HttpMethod method, string path)
    {
        using var request = new HttpRequestMessage(method, path);
        using var response = await client.SendAsync(request, Cancellation);
        var body = await response.Content.ReadAsStringAsync(Cancellation);
        Assert.True(response.IsSuccessStatusCode, $"{method} {path}: {response.StatusCode} {body}");
        return body;
    }

    /// <summary>Returns the spans that the dashboard has of a trace, each as "resource: span".</summary>
    private static async Task<string[]> Spans(HttpClient dashboard, ActivityTraceId trace)
    {
        using var response = await dashboard.GetAsync($"/api/telemetry/traces/{trace}", Cancellation);
        if (response.StatusCode == HttpStatusCode.NotFound)
        {
            return [];
        }

        var json = JsonNode.Parse(await response.EnsureSuccessStatusCode().Content.ReadAsStringAsync(Cancellation))!;
        return
        [
            .. from resource in json["data"]!["resourceSpans"]!.AsArray()
               let name = resource!["resource"]!["attributes"]!.AsArray().Single(static attribute => (string?)attribute!["key"] == "service.name")
               from scope in resource["scopeSpans"]!.AsArray()
               from span in scope!["spans"]!.AsArray()
               select $"{name!["value"]!["stringValue"]}: {span!["name"]}",
        ];
    }

    private async Task Command(string name, string command, IEnumerable<string> states)
    {
        var result = await sample.App.ResourceCommands.ExecuteCommandAsync(name, command, Cancellation);
        Assert.True(result.Success, $"{command} {name}: {result.Message}");
        await sample.App.ResourceNotifications.WaitForResourceAsync(name, states, Cancellation)
            .WaitAsync(RunningSample.Timeout, Cancellation);
    }
}
