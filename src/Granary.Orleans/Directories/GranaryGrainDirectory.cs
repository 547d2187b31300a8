using System.Text.Json;
using Granary.Client;
using Granary.Orleans.Batching;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.GrainDirectory;
using Orleans.Runtime;

namespace Granary.Orleans.Directories;

/// <summary>
/// A grain directory. Each entry has an index key under its silo, written and deleted in the same transaction, so that the grains of a dead
/// silo can be found.
/// </summary>
internal sealed partial class GranaryGrainDirectory(
    string name, IGranaryClient client, IOptions<ClusterOptions> cluster, ILogger<GranaryGrainDirectory> logger) : IGrainDirectory
{
    // The number of a dead silo's entries that are removed concurrently.
    private const int Removals = 16;

    // Every change is conditional, so one whose outcome is unknown can safely be retried.
    private const int MaxAttempts = 5;

    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(200);

    private readonly StoreBatcher _batcher = StoreBatcher.Of(client);
    private readonly string _prefix = $"{OrleansKeys.Directories(cluster.Value.ClusterId)}{Uri.EscapeDataString(name)}/";

    public Task<GrainAddress?> Register(GrainAddress address) => Register(address, previousAddress: null, CancellationToken.None);

    public Task<GrainAddress?> Register(GrainAddress address, CancellationToken cancellationToken) => Register(address, previousAddress: null, cancellationToken);

    public Task<GrainAddress?> Register(GrainAddress address, GrainAddress? previousAddress) => Register(address, previousAddress, CancellationToken.None);

    /// <summary>Registers a grain's address, unless another is registered. The given previous address is replaced.</summary>
    /// <returns>The address that is now registered.</returns>
    public async Task<GrainAddress?> Register(GrainAddress address, GrainAddress? previousAddress, CancellationToken cancellationToken)
    {
        GrainAddress? current = null;
        await RetryUntilResponse(async () => current = await RegisterOnce(address, previousAddress, cancellationToken), cancellationToken);
        return current;
    }

    public Task Unregister(GrainAddress address) => Unregister(address, CancellationToken.None);

    /// <summary>Removes a grain's address, if it is this one.</summary>
    public Task Unregister(GrainAddress address, CancellationToken cancellationToken) =>
        Remove(address.GrainId, address.SiloAddress is null ? null : address, address.Matches, cancellationToken);

    public Task<GrainAddress?> Lookup(GrainId grainId) => Lookup(grainId, CancellationToken.None);

    public async Task<GrainAddress?> Lookup(GrainId grainId, CancellationToken cancellationToken) =>
        await _batcher.Get(Key(grainId), cancellationToken) is { } pair ? Entry.Decode(grainId, pair.Value) : null;

    public Task UnregisterSilos(List<SiloAddress> siloAddresses) => UnregisterSilos(siloAddresses, CancellationToken.None);

    /// <summary>Removes the entries of dead silos. An entry that cannot be removed now is cleaned up when it is looked up.</summary>
    public async Task UnregisterSilos(List<SiloAddress> siloAddresses, CancellationToken cancellationToken)
    {
        foreach (var silo in siloAddresses)
        {
            try
            {
                await RetryUntilResponse(() => Unregister(silo, cancellationToken), cancellationToken);
            }
            catch (GranaryException exception)
            {
                // If this threw, Orleans would stop cleaning up dead silos.
                LogLeft(logger, silo, exception);
            }
        }
    }

    private async Task<GrainAddress?> RegisterOnce(GrainAddress address, GrainAddress? previousAddress, CancellationToken cancellationToken)
    {
        var key = Key(address.GrainId);
        var value = Entry.Encode(address);

        // The entry as last seen. The first attempt assumes that there is none.
        GrainAddress? there = null;
        var revision = 0L;
        while (true)
        {
            List<Operation> operations = [Op.Put(key, value), Op.Put(OfSilo(address), default)];
            if (there is not null && OfSilo(there) != OfSilo(address))
            {
                operations.Add(Op.Delete(OfSilo(there)));
            }

            var write = new StoreWrite(key, value.Length, [.. operations]) { If = [When.ModRevision(key) == revision] };
            var entered = await _batcher.Write(write, cancellationToken);
            if (entered.HasSucceeded)
            {
                return address;
            }

            var stored = await _batcher.Get(key, cancellationToken);
            (there, revision) = stored is null ? (null, 0L) : (Entry.Decode(address.GrainId, stored.Value), stored.ModRevision);
            if (there is not null && (previousAddress is null || there.Matches(address) || !there.Matches(previousAddress)))
            {
                return there;
            }
        }
    }

    private async Task Unregister(SiloAddress silo, CancellationToken cancellationToken)
    {
        var prefix = OfSilo(silo);
        var parallel = new ParallelOptions { MaxDegreeOfParallelism = Removals, CancellationToken = cancellationToken };
        await Parallel.ForEachAsync(client.EnumerateAsync(KeyRange.Prefix(prefix), cancellationToken: cancellationToken), parallel, async (pair, cancellationToken) =>
        {
            var grain = GrainId.Parse(Uri.UnescapeDataString(pair.Key.ToString()[prefix.Length..]), null);
            await Remove(grain, expected: null, address => silo.Equals(address.SiloAddress), cancellationToken);
        });
    }

    private Task Remove(GrainId grain, GrainAddress? expected, Predicate<GrainAddress> isMeant, CancellationToken cancellationToken) =>
        RetryUntilResponse(() => RemoveOnce(grain, expected, isMeant, cancellationToken), cancellationToken);

    // The first write assumes the expected address, if there is one, which saves a read.
    private async Task RemoveOnce(
        GrainId grain, GrainAddress? expected, Predicate<GrainAddress> isMeant, CancellationToken cancellationToken)
    {
        var key = Key(grain);
        if (expected is not null && await TryRemove(expected, Entry.Encode(expected)))
        {
            return;
        }

        while (await _batcher.Get(key, cancellationToken) is { } stored && Entry.Decode(grain, stored.Value) is var there && isMeant(there))
        {
            if (await TryRemove(there, stored.Value))
            {
                return;
            }
        }

        async Task<bool> TryRemove(GrainAddress address, Bytes value)
        {
            var removal = new StoreWrite(key, ValueBytes: 0, Op.Delete(key), Op.Delete(OfSilo(address)));
            var removed = await _batcher.Write(removal with { If = [When.Value(key) == value] }, cancellationToken);
            return removed.HasSucceeded;
        }
    }

    private static async Task RetryUntilResponse(Func<Task> change, CancellationToken cancellationToken)
    {
        for (var attempt = 1; ; attempt++)
        {
            try
            {
                await change();
                return;
            }
            catch (GranaryException exception) when (attempt < MaxAttempts && (exception.MayHaveHappened || exception is CompactedException))
            {
                await Task.Delay(Pause, cancellationToken);
            }
        }
    }

    private Bytes Key(GrainId grain) => $"{_prefix}grains/{Uri.EscapeDataString(grain.ToString())}";

    private string OfSilo(GrainAddress address) => OfSilo(address.SiloAddress!) + Uri.EscapeDataString(address.GrainId.ToString());

    private string OfSilo(SiloAddress silo) => $"{_prefix}silos/{silo.ToParsableString()}/";

    [LoggerMessage(1, LogLevel.Warning, "Could not remove all grain registrations of silo {Silo}.")]
    private static partial void LogLeft(ILogger logger, SiloAddress silo, Exception exception);

    /// <summary>A grain's address, stored as readable JSON.</summary>
    private sealed record Entry(string Silo, string Activation, long MembershipVersion)
    {
        public static Bytes Encode(GrainAddress address) => JsonSerializer.SerializeToUtf8Bytes(
            new Entry(address.SiloAddress!.ToParsableString(), address.ActivationId.ToParsableString(), address.MembershipVersion.Value));

        public static GrainAddress Decode(GrainId grain, Bytes value)
        {
            var entry = JsonSerializer.Deserialize<Entry>(value.Span)!;
            return new GrainAddress
            {
                GrainId = grain,
                SiloAddress = SiloAddress.FromParsableString(entry.Silo),
                ActivationId = ActivationId.FromParsableString(entry.Activation),
                MembershipVersion = new MembershipVersion(entry.MembershipVersion),
            };
        }
    }
}
