using System.Diagnostics;
using Google.Protobuf;
using Granary.Benchmarks.Load.Direct;
using Granary.Protos;
using Grpc.Core;
using HdrHistogram;

namespace Granary.Benchmarks.Load;

/// <summary>Runs one load and measures it.</summary>
internal sealed class LoadRun : IDisposable
{
    private const long HighestMicroseconds = 60_000_000;

    // A server that returns only errors must not make the clients spin.
    private static readonly TimeSpan PauseAfterError = TimeSpan.FromMilliseconds(10);

    private static readonly TimeSpan LongestAnswer = TimeSpan.FromSeconds(30);

    private readonly LongConcurrentHistogram _latencies = new(1, HighestMicroseconds, 3);
    private readonly CancellationTokenSource _abandon = new();
    private volatile bool _measuring;
    private volatile bool _ended;
    private long _errors;
    private string? _firstError;

    private LoadRun()
    {
    }

    public static async Task<LoadResult> Run(LoadOptions options, CancellationToken cancellationToken)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(options.Clients);
        var connections = Connection.Open(options.Endpoints, options.Connections, options.Credentials);
        var calls = Array.ConvertAll(connections, static connection => connection.Direct());
        try
        {
            using var run = new LoadRun();
            return await run.Run(options, connections, calls, cancellationToken);
        }
        finally
        {
            Array.ForEach(calls, static one => one.Dispose());
            Array.ForEach(connections, static connection => connection.Dispose());
        }
    }

    public void Dispose() => _abandon.Dispose();

    private async Task<LoadResult> Run(LoadOptions options, Connection[] connections, DirectCalls[] calls, CancellationToken cancellationToken)
    {
        var isKubernetes = options.Workload == Workload.Kubernetes;
        var isApiServer = options.Workload is Workload.ApiServer or Workload.ApiServerWithoutPages;
        var revisions = isApiServer ? await ReadRevisions(connections[0], options.Keys, cancellationToken) : new long[options.Keys.Count];
        var leases = isKubernetes ? await LeasesOfKeys.Attach(connections, options.Keys, revisions, cancellationToken) : null;
        await using var watches =
            isKubernetes || isApiServer ? await RangeWatches.Open(connections, options.Keys, cancellationToken) : null;
        using var compactions = new PeriodicTimer(options.CompactionInterval ?? Timeout.InfiniteTimeSpan);
        var compacting = options.CompactionInterval is null ? Task.CompletedTask : Compact(connections[0], compactions, cancellationToken);
        LoadClient[] clients = [.. Enumerable.Range(options.Turn * options.Clients, options.Clients).Select(number =>
            new LoadClient(calls[number % calls.Length], options.Workload, options.Keys, number, revisions, leases))];
        var calling = Array.ConvertAll(clients, client => Task.Run(() => CallOverAndOver(client), CancellationToken.None));
        Func<LoadResult> result;
        double? lag;
        try
        {
            await Task.Delay(options.Warmup, cancellationToken);
            var server = Sample(options.ServerProcessId);
            var own = ProcessSample.Of(Environment.ProcessId);
            var machine = MachineSample.Now();
            var events = watches?.Events;
            var start = Stopwatch.GetTimestamp();
            _measuring = true;
            await Task.Delay(options.Duration, cancellationToken);
            _measuring = false;
            var elapsed = Stopwatch.GetElapsedTime(start);
            result = Result(elapsed, own, server, Sample(options.ServerProcessId), machine, watches?.Events - events);
            var updates = clients.Sum(static client => client.Updates);
            lag = (updates - watches?.Events) / (updates / (options.Warmup + elapsed).TotalSeconds);
        }
        finally
        {
            _ended = true;
            compactions.Dispose();
            _abandon.CancelAfter(LongestAnswer);
            await using var ending = _abandon.Token.Register(() => Array.ForEach(calls, static one => one.Dispose()));
            await Task.WhenAll([.. calling, compacting]);
        }

        // Watches that are behind may also have been compacted.
        var measured = result() with { WatchLagSeconds = lag };
        if (watches is not null && !measured.HasFailed)
        {
            await watches.HaveSeen(clients.Sum(static client => client.Updates), cancellationToken);
        }

        return measured;
    }

    private static async Task<long[]> ReadRevisions(Connection connection, KeySpace keys, CancellationToken cancellationToken)
    {
        var all = new RangeRequest { Key = keys.Key(0), RangeEnd = ByteString.CopyFrom(0), Limit = keys.Count, KeysOnly = true };
        var found = (await connection.Kv.RangeAsync(all, cancellationToken: cancellationToken)).Kvs;
        return [.. found.Select(static keyValue => keyValue.ModRevision), .. new long[keys.Count - found.Count]];
    }

    private static async Task Compact(Connection connection, PeriodicTimer timer, CancellationToken cancellationToken)
    {
        // The put keeps the revision ahead of any earlier compaction.
        var mark = new PutRequest { Key = ByteString.CopyFromUtf8("compact_rev_key") };
        while (await connection.Kv.PutAsync(mark, cancellationToken: cancellationToken) is var put
            && await timer.WaitForNextTickAsync(cancellationToken))
        {
            await connection.Kv.CompactAsync(new() { Revision = put.Header.Revision }, cancellationToken: cancellationToken);
        }
    }

    private async Task CallOverAndOver(LoadClient client)
    {
        while (!_ended)
        {
            var start = Stopwatch.GetTimestamp();
            try
            {
                await client.Call(_abandon.Token);
                if (_measuring)
                {
                    var microseconds = (long)Stopwatch.GetElapsedTime(start).TotalMicroseconds;
                    _latencies.RecordValue(Math.Clamp(microseconds, 1, HighestMicroseconds));
                }
            }
            catch (RpcException exception)
            {
                Interlocked.CompareExchange(ref _firstError, $"{exception.StatusCode}: {exception.Status.Detail}", null);
                if (_measuring)
                {
                    Interlocked.Increment(ref _errors);
                }

                await Task.Delay(PauseAfterError, CancellationToken.None);
            }
        }

        // Leaves the connection's thread, because the code that awaits the clients will stop that thread.
        await Task.Yield();
    }

    /// <summary>
    /// Samples the processes' resource usage now. The result is built after every client has finished, because until then a client may add
    /// its last call.
    /// </summary>
    private Func<LoadResult> Result(
        TimeSpan elapsed, ProcessSample ownBefore, ProcessSample? serverBefore, ProcessSample? serverAfter, MachineSample machineBefore, long? events)
    {
        var own = ProcessSample.Of(Environment.ProcessId).Cpu - ownBefore.Cpu;
        var server = serverAfter?.Cpu - serverBefore?.Cpu;
        var others = MachineSample.Now().ShareOfOthers(machineBefore, own + (server ?? TimeSpan.Zero));
        return () =>
        {
            var requests = _latencies.TotalCount;
            return new LoadResult(
                requests / elapsed.TotalSeconds,
                Milliseconds(50),
                Milliseconds(99),
                Milliseconds(99.9),
                requests == 0 ? 0 : _latencies.GetMaxValue() / 1000.0,
                requests,
                Interlocked.Read(ref _errors),
                _firstError,
                own.TotalMicroseconds / Math.Max(1, requests),
                server?.TotalMicroseconds / Math.Max(1, requests),
                serverAfter?.RssMegabytes,
                others,
                events / elapsed.TotalSeconds);
        };
    }

    private double Milliseconds(double percentile) =>
        _latencies.TotalCount == 0 ? 0 : _latencies.GetValueAtPercentile(percentile) / 1000.0;

    private static ProcessSample? Sample(int? processId) => processId is { } id ? ProcessSample.Of(id) : null;
}
