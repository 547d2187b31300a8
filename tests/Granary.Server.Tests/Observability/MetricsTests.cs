using System.Globalization;
using System.IO.Compression;
using System.Net;
using System.Text;
using System.Text.RegularExpressions;
using Google.Protobuf;
using Granary.Hosting.Metrics;
using Granary.Protos;
using Granary.Settings;
using Granary.Storage.Stores.Rocks;
using Granary.TestSupport;
using Grpc.Core;

namespace Granary.Server.Tests.Observability;

/// <summary>/metrics is well-formed, uses etcd's names, and has every metric that our dashboard and alerts query.</summary>
public sealed partial class MetricsTests
{
    // The metrics that the dashboards and alerts of etcd and Kubernetes query.
    private static readonly string[] AskedFor =
    [
        "etcd_server_has_leader", "etcd_server_is_leader", "etcd_server_is_learner", "etcd_server_leader_changes_seen_total",
        "etcd_server_proposals_committed_total", "etcd_server_proposals_applied_total", "etcd_server_proposals_pending",
        "etcd_server_proposals_failed_total", "etcd_server_slow_apply_total", "etcd_server_slow_read_indexes_total",
        "etcd_server_read_indexes_failed_total", "etcd_server_heartbeat_send_failures_total", "etcd_server_quota_backend_bytes",
        "etcd_server_health_success", "etcd_server_health_failures", "etcd_server_healthcheck", "etcd_server_healthchecks_total",
        "etcd_server_version", "etcd_server_go_version", "etcd_cluster_version", "etcd_server_id", "etcd_server_client_requests_total",
        "etcd_server_apply_duration_seconds_bucket", "etcd_server_range_duration_seconds_bucket", "etcd_server_request_duration_seconds_bucket",
        "etcd_server_snapshot_apply_in_progress_total", "etcd_disk_wal_fsync_duration_seconds_bucket",
        "etcd_disk_backend_commit_duration_seconds_bucket", "etcd_disk_wal_write_bytes_total", "etcd_disk_wal_write_duration_seconds_bucket",
        "etcd_mvcc_db_total_size_in_bytes", "etcd_mvcc_db_total_size_in_use_in_bytes", "etcd_mvcc_db_open_read_transactions",
        "etcd_mvcc_put_total", "etcd_mvcc_range_total", "etcd_mvcc_delete_total", "etcd_mvcc_txn_total", "etcd_mvcc_hash_duration_seconds_bucket",
        "etcd_mvcc_hash_rev_duration_seconds_bucket", "etcd_debugging_mvcc_keys_total", "etcd_debugging_mvcc_current_revision",
        "etcd_debugging_mvcc_compact_revision", "etcd_debugging_mvcc_watch_stream_total", "etcd_debugging_mvcc_watcher_total",
        "etcd_debugging_mvcc_slow_watcher_total", "etcd_debugging_mvcc_events_total", "etcd_debugging_mvcc_pending_events_total",
        "etcd_debugging_mvcc_db_compaction_keys_total", "etcd_debugging_mvcc_db_compaction_last", "etcd_debugging_mvcc_total_put_size_in_bytes",
        "etcd_debugging_mvcc_range_total", "etcd_debugging_mvcc_put_total", "etcd_debugging_mvcc_db_compaction_pause_duration_milliseconds_bucket",
        "etcd_debugging_mvcc_db_compaction_total_duration_milliseconds_bucket",
        "etcd_debugging_mvcc_index_compaction_pause_duration_milliseconds_bucket", "etcd_debugging_lease_granted_total",
        "etcd_debugging_lease_revoked_total", "etcd_debugging_lease_renewed_total", "etcd_debugging_lease_ttl_total_bucket",
        "etcd_debugging_server_lease_expired_total", "etcd_debugging_auth_revision", "etcd_network_client_grpc_received_bytes_total",
        "etcd_network_client_grpc_sent_bytes_total", "etcd_network_server_stream_failures_total", "etcd_disk_backend_defrag_duration_seconds_bucket",
        "etcd_disk_defrag_inflight", "grpc_server_started_total", "grpc_server_handled_total", "grpc_server_msg_received_total",
        "grpc_server_msg_sent_total", "grpc_server_handling_seconds_bucket", "os_fd_used", "os_fd_limit", "process_cpu_seconds_total",
        "process_resident_memory_bytes", "process_virtual_memory_bytes", "process_open_fds", "process_max_fds", "process_start_time_seconds",
    ];

    private static readonly HttpClient Http = new();

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Every_metric_of_our_and_etcds_dashboards_and_alerts_is_exported()
    {
        await using var server = await InProcessServer.Start(Cancellation, options => options with { ExtensiveMetrics = true });
        var names = Names(await ScrapeAfterUse(server));
        Assert.Empty(AskedFor.Except(names));

        var telemetry = Path.Combine(Repository.Root, "silo-config", "telemetry");
        foreach (var file in (string[])[Path.Combine(telemetry, "grafana", "granary.json"), Path.Combine(telemetry, "alerts.yml")])
        {
            var asked = Metric().Matches(await File.ReadAllTextAsync(file, Cancellation)).Select(match => match.Value).Distinct().ToList();
            Assert.True(asked.Count > 10, $"{file} asks for nothing");

            // These need subscribing grains. The Streams suite reads them.
            asked.RemoveAll(static name => name.StartsWith("granary_subscription_", StringComparison.Ordinal));

            // An application exports these. The Application suite reads them.
            asked.RemoveAll(static name => name.StartsWith("granary_queue_oldest_", StringComparison.Ordinal));

            // These need a named store. StoreCommandTests reads them.
            asked.RemoveAll(static name => name.StartsWith("granary_named_store_", StringComparison.Ordinal));

            // Only a cluster with a witness has these two. The Cluster suite reads them there.
            Assert.Empty(asked.Except(names).Except(["granary_raft_witness_log_bytes", "granary_raft_witness_log_limit_bytes"]));
        }
    }

    [Fact]
    [Needs(Need.Etcd)]
    public async Task The_durations_of_calls_have_the_buckets_of_etcd()
    {
        await using var etcd = await TestSupport.Server.Start(Product.Etcd, Cancellation, "--metrics=extensive");
        await using var server = await InProcessServer.Start(Cancellation, options => options with { ExtensiveMetrics = true });
        var expected = Bounds(await Http.GetStringAsync(etcd.Address + "/metrics", Cancellation));

        Assert.NotEmpty(expected);
        Assert.Equal(expected, Bounds(await ScrapeAfterUse(server)));

        static List<string> Bounds(string page) =>
        [
            .. page.Split('\n').Where(line => line.StartsWith("grpc_server_handling_seconds_bucket", StringComparison.Ordinal))
                .Select(line => line.Split("le=\"")[1].Split('"')[0]).Distinct(),
        ];
    }

    [Fact]
    [Needs(Need.Promtool)]
    public async Task Promtool_accepts_our_metric_names()
    {
        await using var server = await InProcessServer.Start(Cancellation);
        var run = await Promtool(await ScrapeAfterUse(server), "check", "metrics");

        // Exit code 3 means that the page parsed but has names that the linter dislikes. Those names come from other projects.
        Assert.True(run.ExitCode is 0 or 3, run.All);
        Assert.All(
            run.All.Split('\n', StringSplitOptions.RemoveEmptyEntries),
            line => Assert.Matches("^(etcd_|orleans_|dotnet_|kestrel_)", line));
    }

    // As text and as OpenMetrics, compressed and uncompressed.
    [Theory]
    [InlineData("text/plain", false)]
    [InlineData("text/plain", true)]
    [InlineData("application/openmetrics-text", false)]
    [InlineData("application/openmetrics-text", true)]
    public async Task Each_line_of_the_page_has_the_form_that_etcds_have(string form, bool isPacked)
    {
        await using var server = await InProcessServer.Start(Cancellation, options => options with { ExtensiveMetrics = true });
        var plain = await ScrapeAfterUse(server);
        using var client = new HttpClient(new SocketsHttpHandler { AutomaticDecompression = DecompressionMethods.None });
        using var request = new HttpRequestMessage(HttpMethod.Get, $"http://{server.Channel.Target}/metrics");
        request.Headers.TryAddWithoutValidation("Accept", form);
        request.Headers.TryAddWithoutValidation("Accept-Encoding", isPacked ? "gzip" : "identity");
        using var response = await client.SendAsync(request, Cancellation);
        Assert.Equal(form, response.Content.Headers.ContentType?.MediaType);
        Assert.Equal(isPacked ? ["gzip"] : [], response.Content.Headers.ContentEncoding);
        var body = await response.Content.ReadAsStreamAsync(Cancellation);
        var text = await new StreamReader(isPacked ? new GZipStream(body, CompressionMode.Decompress) : body).ReadToEndAsync(Cancellation);

        Assert.EndsWith("\n", text, StringComparison.Ordinal);
        var lines = text.Split('\n')[..^1];
        Assert.All(lines, line => Assert.Matches(line.StartsWith('#') ? Comment() : Sample(), line));

        // A metric appears with its first measurement, which may be made between two scrapes.
        var later = await Http.GetStringAsync($"http://{server.Channel.Target}/metrics", Cancellation);
        var count = Names(text).Count(name => !name.EndsWith("_created", StringComparison.Ordinal));
        Assert.InRange(count, Names(plain).Count, Names(later).Count);

        // A histogram is complete: its last bucket counts every measurement, and it has a sum.
        var histograms = lines.Where(line => line.EndsWith(" histogram", StringComparison.Ordinal)).Select(line => line.Split(' ')[2]).ToList();
        Assert.Contains("etcd_mvcc_hash_duration_seconds", histograms);
        var samples = lines.Select(line => Sample().Match(line)).ToLookup(match => match.Groups["name"].Value);
        foreach (var name in histograms)
        {
            var counts = Series(name + "_count");
            Assert.NotEmpty(counts);
            Assert.Equal(counts, Series(name + "_bucket").Where(series => series.Labels.Contains("le=\"+Inf\"", StringComparison.Ordinal))
                .Select(series => (series.Labels.Replace("le=\"+Inf\"", "", StringComparison.Ordinal).TrimEnd(','), series.Value)));
            Assert.Equal(counts.Select(series => series.Labels), Series(name + "_sum").Select(series => series.Labels));
        }

        List<(string Labels, string Value)> Series(string name) =>
            [.. samples[name].Select(match => (match.Groups["labels"].Value, match.Groups["value"].Value))];
    }

    [Theory]
    [InlineData("a{} 1\nb{c=\"{} \"} 2\nd{} 3\n", "a 1\nb{c=\"{} \"} 2\nd 3\n")]
    [InlineData("# HELP a Of {} it.\na{} 1 # {} 5", "# HELP a Of {} it.\na 1 # {} 5")]
    [InlineData("\n\na 1\n", "\n\na 1\n")]
    [InlineData("", "")]
    public void Braces_go_where_they_would_hold_labels_and_nowhere_else(string page, string bare)
    {
        var bytes = Encoding.UTF8.GetBytes(page);
        Assert.Equal(bare, Encoding.UTF8.GetString(bytes, 0, BareNames.WithoutEmptyBraces(bytes)));
    }

    [Fact]
    public async Task The_store_takes_no_more_memory_than_it_is_given()
    {
        await using var server = await InProcessServer.Start(
            Cancellation,
            static all => all with { Engine = Engine.Embedded, StoreMemoryBytes = RocksStoreOptions.MinMemoryBytes, CacheGrowthBytes = 0 });
        var value = ByteString.CopyFrom(new byte[100_000]);
        for (var i = 0; i < 400; i++)
        {
            await server.Kv.PutAsync(
                new PutRequest { Key = ByteString.CopyFromUtf8($"k{i}"), Value = value }, cancellationToken: Cancellation);
        }

        await server.Kv.RangeAsync(
            new RangeRequest { Key = ByteString.CopyFromUtf8("k"), RangeEnd = ByteString.CopyFromUtf8("l"), Limit = 200 },
            cancellationToken: Cancellation);
        await Eventually.Holds(
            "of the 40 MB in the store, no more than 12 MiB are in its memory",
            async () =>
                Figure(await Http.GetStringAsync(server.Address + "/metrics", Cancellation)) is > 0 and <= RocksStoreOptions.MinMemoryBytes,
            TimeSpan.FromSeconds(30),
            Cancellation);

        static double Figure(string page) => page.Split('\n')
            .Where(line => line.StartsWith("granary_store_memtable_bytes ", StringComparison.Ordinal) || line.StartsWith("granary_store_cache_bytes ", StringComparison.Ordinal))
            .Sum(line => double.Parse(line.Split(' ')[1], CultureInfo.InvariantCulture));
    }

    [Theory]
    [InlineData("config", "prometheus.yml")]
    [InlineData("rules", "alerts.yml")]
    [Needs(Need.Promtool)]
    public async Task Promtool_accepts_the_configuration_that_is_shipped(string kind, string file)
    {
        var run = await Promtool("", "check", kind, Path.Combine(Repository.Root, "silo-config", "telemetry", file));
        Assert.True(run.ExitCode == 0, run.All);
    }

    [Fact]
    [Needs(Need.Promtool)]
    public async Task A_lagging_member_a_lagging_subscriber_and_failing_named_stores_raise_alerts()
    {
        var file = Path.GetTempFileName();
        try
        {
            await File.WriteAllTextAsync(
                file,
                $$$"""
                rule_files: ["{{{Path.Combine(Repository.Root, "silo-config", "telemetry", "alerts.yml")}}}"]
                tests:
                  - interval: 1m
                    input_series:
                      - { series: 'etcd_server_proposals_applied_total{job="granary", instance="leader"}', values: "20000+0x9" }
                      - { series: 'etcd_server_proposals_applied_total{job="granary", instance="follower"}', values: "5+0x9" }
                    alert_rule_test:
                      - alertname: GranaryFollowerBehind
                        eval_time: 5m
                        exp_alerts:
                          - exp_labels: { severity: warning, job: granary, instance: follower }
                            exp_annotations:
                              summary: follower is 19995 records behind the leader.
                              description: Its linearizable reads are slow, and its serializable reads are stale. Check its CPU, its disk and the network to the leader.
                  - interval: 1m
                    input_series:
                      - { series: 'granary_subscription_lag_seconds{instance="by-time", grain_type="job"}', values: "0+60x9" }
                      - { series: 'granary_compaction_retention_seconds{instance="by-time"}', values: "600+0x9" }
                      - { series: 'granary_subscription_lag_revisions{instance="by-count", grain_type="job"}', values: "0+100x9" }
                      - { series: 'granary_compaction_retention_revisions{instance="by-count"}', values: "1000+0x9" }
                      - { series: 'granary_subscription_lag_seconds{instance="never", grain_type="job"}', values: "0+60x9" }
                      - { series: 'granary_compaction_retention_seconds{instance="never"}', values: "0+0x9" }
                    promql_expr_test:
                      - { expr: 'count(ALERTS{alertname="GranarySubscriberNearCompaction"})', eval_time: 5m, exp_samples: [] }
                      - { expr: 'count(ALERTS{alertname="GranarySubscriberNearCompaction"})', eval_time: 6m, exp_samples: [{ value: 2 }] }
                  - interval: 1m
                    input_series:
                      - { series: 'granary_queue_oldest_item_age_seconds{provider="orders", queue="0"}', values: "0+60x9" }
                      - { series: 'granary_queue_oldest_item_age_seconds{provider="orders", queue="1"}', values: "5+0x9" }
                    promql_expr_test:
                      - { expr: 'count(ALERTS{alertname="GranaryQueueItemOld"})', eval_time: 2m, exp_samples: [] }
                      - { expr: 'count(ALERTS{alertname="GranaryQueueItemOld"})', eval_time: 5m, exp_samples: [{ value: 1 }] }
                  - interval: 1m
                    input_series:
                      - { series: 'granary_named_store_state{store="ready", instance="a"}', values: "1+0x40" }
                      - { series: 'granary_named_store_state{store="ready", instance="cut-off"}', values: "4+0x40" }
                      - { series: 'granary_named_store_state{store="lost", instance="a"}', values: "4+0x40" }
                      - { series: 'granary_named_store_state{store="short", instance="a"}', values: "3+0x40" }
                      - { series: 'granary_named_store_critical_zones{store="skewed", instance="a"}', values: "1+0x40" }
                      - { series: 'granary_named_store_serving_replicas{store="skewed", instance="a"}', values: "3+0x40" }
                      - { series: 'granary_named_store_critical_zones{store="single", instance="a"}', values: "1+0x40" }
                      - { series: 'granary_named_store_serving_replicas{store="single", instance="a"}', values: "1+0x40" }
                      - { series: 'granary_named_store_host_zones{instance="a"}', values: "3+0x40" }
                    promql_expr_test:
                      - expr: count by (alertname, store) (ALERTS{alertstate="firing", store!=""})
                        eval_time: 35m
                        exp_samples:
                          - { labels: '{alertname="GranaryNamedStoreUnavailable", store="lost"}', value: 1 }
                          - { labels: '{alertname="GranaryNamedStoreNotReady", store="short"}', value: 1 }
                          - { labels: '{alertname="GranaryNamedStoreDependsOnOneZone", store="skewed"}', value: 1 }
                  - interval: 1m
                    input_series:
                      - { series: 'granary_named_store_open{store="degraded", instance="a"}', values: "0+0x12" }
                      - { series: 'granary_named_store_open{store="degraded", instance="b"}', values: "1+0x12" }
                      - { series: 'granary_named_store_has_leader{store="degraded", instance="a"}', values: "0+0x12" }
                      - { series: 'granary_named_store_has_leader{store="degraded", instance="b"}', values: "1+0x12" }
                      - { series: 'granary_named_store_has_leader{store="down", instance="a"}', values: "0+0x12" }
                      - { series: 'granary_named_store_size_bytes{store="full", instance="a"}', values: "90+0x12" }
                      - { series: 'granary_named_store_quota_bytes{store="full", instance="a"}', values: "100+0x12" }
                      - { series: 'granary_named_store_alarms{store="full", instance="a"}', values: "1+0x12" }
                      - { series: 'granary_named_store_size_bytes{store="unlimited", instance="a"}', values: "90+0x12" }
                      - { series: 'granary_named_store_quota_bytes{store="unlimited", instance="a"}', values: "-1+0x12" }
                      - { series: 'granary_backup_interval_seconds{instance="a"}', values: "10+0x12" }
                      - { series: 'granary_named_store_backup_lag_seconds{store="full", instance="a"}', values: "65+0x12" }
                      - { series: 'granary_named_store_backup_lag_seconds{store="down", instance="a"}', values: "0+60x12" }
                    promql_expr_test:
                      - expr: count by (alertname, store) (ALERTS{alertstate="firing", store!=""})
                        eval_time: 11m
                        exp_samples:
                          - { labels: '{alertname="GranaryNamedStoreReplicaNotOpen", store="degraded"}', value: 1 }
                          - { labels: '{alertname="GranaryNamedStoreNoLeader", store="down"}', value: 1 }
                          - { labels: '{alertname="GranaryNamedStoreNearQuota", store="full"}', value: 1 }
                          - { labels: '{alertname="GranaryNamedStoreAlarm", store="full"}', value: 1 }
                          - { labels: '{alertname="GranaryNamedStoreBackupLag", store="down"}', value: 1 }
                """,
                Cancellation);
            var run = await Promtool("", "test", "rules", file);
            Assert.True(run.ExitCode == 0, run.All);
        }
        finally
        {
            File.Delete(file);
        }
    }

    [Fact]
    public async Task Calls_are_counted_by_method_and_status()
    {
        await using var server = await InProcessServer.Start(Cancellation);
        var text = await ScrapeAfterUse(server);
        Assert.Equal(3, Value(text, "grpc_server_handled_total", "grpc_method=\"Put\"", "grpc_code=\"OK\""));
        Assert.Equal(1, Value(text, "grpc_server_handled_total", "grpc_method=\"Range\"", "grpc_code=\"InvalidArgument\""));
        Assert.Equal(1, Value(text, "grpc_server_started_total", "grpc_service=\"etcdserverpb.Watch\""));
        Assert.Equal(2, Value(text, "grpc_server_msg_received_total", "grpc_method=\"LeaseKeepAlive\""));
        Assert.Equal(2, Value(text, "grpc_server_msg_sent_total", "grpc_method=\"LeaseKeepAlive\""));
        Assert.Equal(3, Value(text, "etcd_mvcc_put_total"));
        Assert.Equal(1, Value(text, "etcd_debugging_mvcc_watcher_total"));
    }

    [Fact]
    public async Task A_scrape_shows_the_write_that_has_just_preceded_it()
    {
        await using var server = await InProcessServer.Start(Cancellation);
        for (var i = 0; i < 20; i++)
        {
            var put = await server.Kv.PutAsync(new PutRequest { Key = ByteString.CopyFromUtf8("k") }, cancellationToken: Cancellation);
            var page = await Http.GetStringAsync(server.Address + "/metrics", Cancellation);
            Assert.Equal(put.Header.Revision, Value(page, "etcd_debugging_mvcc_current_revision"));
        }
    }

    // The exporter writes every page into the same buffer.
    [Fact]
    public async Task Concurrent_scrapes_each_get_a_whole_page()
    {
        await using var server = await InProcessServer.Start(Cancellation);
        var options = new ParallelOptions { MaxDegreeOfParallelism = 8, CancellationToken = Cancellation };
        var expected = Names(await Http.GetStringAsync(server.Address + "/metrics", Cancellation));
        Assert.Contains("etcd_server_is_leader", expected);
        await Parallel.ForAsync(0, 80, options, async (_, cancellationToken) =>
        {
            var page = await Http.GetStringAsync(server.Address + "/metrics", cancellationToken);
            Assert.Empty(expected.Except(Names(page)));
            Assert.Equal(1, Value(page, "etcd_server_is_leader"));
        });
    }

    [Fact]
    public async Task Two_servers_in_one_process_export_only_their_own_measurements()
    {
        await using var idle = await InProcessServer.Start(Cancellation);
        await using var used = await InProcessServer.Start(Cancellation);
        var ofUsed = await ScrapeAfterUse(used);
        var ofIdle = await Http.GetStringAsync(idle.Address + "/metrics", Cancellation);
        foreach (var (name, value) in (ValueTuple<string, double>[])
            [
                ("etcd_mvcc_put_total", 3), ("etcd_debugging_lease_granted_total", 2), ("etcd_debugging_mvcc_watcher_total", 1),
                ("etcd_mvcc_txn_total", 1), ("etcd_server_health_success", 1),
            ])
        {
            Assert.Equal((name, value, 0), (name, Value(ofUsed, name), Value(ofIdle, name)));
        }

        Assert.Equal((1, 4), (Value(ofIdle, "etcd_debugging_mvcc_current_revision"), Value(ofUsed, "etcd_debugging_mvcc_current_revision")));
        Assert.True(Value(ofIdle, "etcd_disk_wal_write_bytes_total") < Value(ofUsed, "etcd_disk_wal_write_bytes_total"));
    }

    /// <summary>Uses each feature briefly, and returns the metrics page.</summary>
    private static async Task<string> ScrapeAfterUse(InProcessServer server)
    {
        var key = ByteString.CopyFromUtf8("k");
        for (var i = 0; i < 3; i++)
        {
            await server.Kv.PutAsync(new PutRequest { Key = key, Value = key }, cancellationToken: Cancellation);
        }

        await server.Kv.RangeAsync(new RangeRequest { Key = key }, cancellationToken: Cancellation);
        await server.Kv.TxnAsync(
            new TxnRequest { Success = { new RequestOp { RequestRange = new RangeRequest { Key = key } } } },
            cancellationToken: Cancellation);
        await Assert.ThrowsAsync<RpcException>(async () => await server.Kv.RangeAsync(new RangeRequest(), cancellationToken: Cancellation));
        await server.Kv.CompactAsync(new CompactionRequest { Revision = 3, Physical = true }, cancellationToken: Cancellation);
        var leases = new Lease.LeaseClient(server.Channel);
        await leases.LeaseGrantAsync(new LeaseGrantRequest { ID = 1, TTL = 60 }, cancellationToken: Cancellation);
        using (var alive = leases.LeaseKeepAlive(cancellationToken: Cancellation))
        {
            await alive.RequestStream.WriteAsync(new LeaseKeepAliveRequest { ID = 1 }, Cancellation);
            await alive.RequestStream.WriteAsync(new LeaseKeepAliveRequest { ID = 2 }, Cancellation);
            await alive.RequestStream.CompleteAsync();
            while (await alive.ResponseStream.MoveNext(Cancellation))
            {
            }
        }

        await leases.LeaseRevokeAsync(new LeaseRevokeRequest { ID = 1 }, cancellationToken: Cancellation);
        await leases.LeaseGrantAsync(new LeaseGrantRequest { ID = 3, TTL = 2 }, cancellationToken: Cancellation);
        await Eventually.Holds(
            "a lease has run out",
            async () => (await leases.LeaseLeasesAsync(new LeaseLeasesRequest(), cancellationToken: Cancellation)).Leases.Count == 0,
            TimeSpan.FromSeconds(60),
            Cancellation);
        var maintenance = new Maintenance.MaintenanceClient(server.Channel);
        await maintenance.HashKVAsync(new HashKVRequest(), cancellationToken: Cancellation);
        await maintenance.DefragmentAsync(new DefragmentRequest(), cancellationToken: Cancellation);
        using var watch = new Watch.WatchClient(server.Channel).Watch(cancellationToken: Cancellation);
        await watch.RequestStream.WriteAsync(new WatchRequest { CreateRequest = new WatchCreateRequest { Key = key } }, Cancellation);
        await watch.ResponseStream.MoveNext(Cancellation);
        await Http.GetAsync($"http://{server.Channel.Target}/health", Cancellation);
        await Http.GetAsync($"http://{server.Channel.Target}/readyz", Cancellation);
        return await Http.GetStringAsync($"http://{server.Channel.Target}/metrics", Cancellation);
    }

    private static HashSet<string> Names(string text) =>
        [.. text.Split('\n').Where(line => line.Length > 0 && line[0] != '#').Select(line => line[..line.IndexOfAny(['{', ' '])])];

    private static double Value(string text, string name, params string[] labels) => text.Split('\n')
        .Where(line => line.StartsWith(name, StringComparison.Ordinal) && line[name.Length] is '{' or ' ' && labels.All(label => line.Contains(label, StringComparison.Ordinal)))
        .Select(line => double.Parse(line[(line.LastIndexOf(' ') + 1)..], System.Globalization.CultureInfo.InvariantCulture))
        .Single();

    private static async Task<Tool> Promtool(string input, params string[] arguments) =>
        await Tool.End(Tool.Start(Needs.Use(Need.Promtool), arguments), Cancellation, input);

    [GeneratedRegex(@"\A# (HELP|TYPE|UNIT) [a-zA-Z_][a-zA-Z0-9_]* .+\z|\A# EOF\z")]
    private static partial Regex Comment();

    [GeneratedRegex("""
        \A(?<name>[a-zA-Z_][a-zA-Z0-9_]*)
        (\{(?<labels>[a-zA-Z_][a-zA-Z0-9_]*="([^"\\]|\\.)*"(,[a-zA-Z_][a-zA-Z0-9_]*="([^"\\]|\\.)*")*)\})?
        [ ](?<value>[-+0-9.eE]+|[+-]Inf|NaN)([ ][0-9.]+)?\z
        """, RegexOptions.IgnorePatternWhitespace | RegexOptions.ExplicitCapture)]
    private static partial Regex Sample();

    [GeneratedRegex(@"\b(etcd|granary|grpc_server|process|dotnet|orleans|kestrel)_[a-z_]+")]
    private static partial Regex Metric();
}
