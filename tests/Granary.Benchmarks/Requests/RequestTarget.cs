using System.Security.Cryptography;
using Granary.Client;
using Granary.TestSupport;

namespace Granary.Benchmarks.Requests;

/// <summary>A server with a prefix of keys, a prefix whose first keys have been deleted, and a lease.</summary>
internal sealed class RequestTarget : IAsyncDisposable
{
    public const string Prefix = "keys/";
    public const string DrainedPrefix = "drained/";

    private const int KeysPerTxn = 100;

    private readonly int _keys;
    private int _next;

    private RequestTarget(Server server, int keys)
    {
        _keys = keys;
        Http = new HttpClient { BaseAddress = new Uri(server.Address) };
        Client = new GranaryClient(new GranaryClientOptions { Endpoints = { server.Address }, CallTimeout = TimeSpan.FromMinutes(2) });
    }

    public static byte[] Value { get; } = RandomNumberGenerator.GetBytes(256);

    public GranaryClient Client { get; }

    public HttpClient Http { get; }

    /// <summary>The revision after the keys were written.</summary>
    public long Revision { get; private set; }

    public long Lease { get; private set; }

    public static async Task<RequestTarget> Fill(Server server, int keys, CancellationToken cancellationToken)
    {
        var target = new RequestTarget(server, keys);
        var client = target.Client;
        await Write(keys / 10, i => Op.Put(KeyOf(DrainedPrefix, i), default));
        await Write(keys / 10, i => Op.Delete(KeyOf(DrainedPrefix, i)));
        await client.PutAsync(KeyOf(DrainedPrefix, keys), Value, cancellationToken: cancellationToken);
        await Write(keys, i => Op.Put(KeyOf(Prefix, i), Value));
        target.Lease = await client.GrantExpiringLeaseAsync(TimeSpan.FromHours(1), cancellationToken);
        target.Revision = (await client.PutAsync("leased", Value, new PutOptions { LeaseId = target.Lease }, cancellationToken)).Revision;
        return target;

        Task Write(int count, Func<int, Operation> operation) => Parallel.ForEachAsync(
            Enumerable.Range(0, count).Select(operation).Chunk(KeysPerTxn),
            new ParallelOptions { MaxDegreeOfParallelism = 8, CancellationToken = cancellationToken },
            async (operations, token) => await client.Txn().Then(operations).CommitAsync(token));
    }

    /// <summary>Returns another stored key each time, far from the previous one.</summary>
    public string NextKey() => KeyOf(Prefix, (int)(_next++ * 7919L % _keys));

    public ValueTask DisposeAsync()
    {
        Http.Dispose();
        return Client.DisposeAsync();
    }

    private static string KeyOf(string prefix, int index) => $"{prefix}{index:d8}";
}
