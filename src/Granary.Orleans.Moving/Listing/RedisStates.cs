using System.Runtime.CompilerServices;
using System.Text;
using Orleans.Runtime;

namespace Granary.Orleans.Moving.Listing;

/// <summary>Orleans' Redis provider keeps a state in the hash <c>SERVICE/state/TYPE/KEY/STATE</c>. A clear empties its data.</summary>
internal sealed class RedisStates(ListedStorage storage, object options, string serviceId) : OldStates(storage)
{
    public const string ProviderClass = "Orleans.Persistence.RedisGrainStorage";

    private const string Folder = "/state/";
    private const int KeysPerPage = 256;
    private const string NoExpiry = "-1";

    private readonly string _prefix = serviceId + Folder;

    public override object Database => $"{options.Property("ConfigurationOptions")}" is [_, ..] text ? text : options;

    public static bool HasKnownKeys(object options) =>
        options.Property("GetStorageKey") is null && options.Property("ConfigurationOptions") is not null;

    public override string RowOf(string stateName, GrainId grain) => $"{grain}/{stateName}";

    public override async IAsyncEnumerable<OldRow> List(bool withPayloads, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        await using var redis = await RedisConnection.Open(options, cancellationToken);
        var primaries = await redis.DescribePrimaries();
        var prefixes = Storage.SoleUsers?.ConvertAll(user => $"{_prefix}{user.Type}/") ?? [_prefix];
        var keys = prefixes.ToAsyncEnumerable().SelectMany(redis.KeysUnder);
        HashSet<UInt128> seen = [];
        await foreach (var page in keys.Chunk(KeysPerPage).WithCancellation(cancellationToken))
        {
            var reads = page.Select(key => (Key: key, Text: key.ToString()![_prefix.Length..]))
                .Where(one => seen.Add(Hashes.Of(one.Text)))
                .Select(one => withPayloads
                    ? (one.Text, Fields: redis.Send("HMGET", one.Key, "etag", "data"), Expiry: Task.CompletedTask)
                    : (one.Text, Fields: redis.Send("HMGET", one.Key, "etag"), Expiry: redis.Send("PTTL", one.Key)))
                .ToList();
            await Task.WhenAll(reads.Select(static read => read.Fields).Concat(reads.Select(static read => read.Expiry)));
            foreach (var (key, fields, expiry) in reads)
            {
                switch (redis.ArrayOf(fields))
                {
                    case [{ } etag]:
                        var row = Row(key, etag);
                        yield return redis.TextOf(expiry) == NoExpiry ? row with { Version = row.ETag } : row;
                        break;
                    case [{ } etag, [_, ..] data]:
                        yield return Row(key, etag) with { Payload = data };
                        break;
                }
            }
        }

        if (await redis.DescribePrimaries() != primaries)
        {
            throw new IOException("Redis has restarted, reconnected or failed over, so the list of its keys may be incomplete. Try again.");
        }
    }

    public override async IAsyncEnumerable<string> Services([EnumeratorCancellation] CancellationToken cancellationToken)
    {
        await using var redis = await RedisConnection.Open(options, cancellationToken);
        await foreach (var key in redis.KeysLike($"*{Folder}*").Select(static key => key.ToString()!).WithCancellation(cancellationToken))
        {
            yield return key[..key.IndexOf(Folder, StringComparison.Ordinal)];
        }
    }

    // Both the grain's key and the state's name may have slashes.
    public override Attribution Attribute(OldRow row)
    {
        List<RowOwner> splits = [];
        var type = row.Key.IndexOf('/', StringComparison.Ordinal);
        for (var slash = row.Key.LastIndexOf('/'); slash > type + 1; slash = row.Key.LastIndexOf('/', slash - 1))
        {
            var grain = GrainId.Create(row.Key[..type], row.Key[(type + 1)..slash]);
            splits.Add(new RowOwner(Storage.Name, row.Key[(slash + 1)..], grain, Type: null));
        }

        List<RowOwner> declared = [.. splits.SelectMany(split => Storage.OwnersOf(split.StateName, split.Grain))];
        return (declared, splits) switch
        {
            ([_], _) => new Attribution(declared),
            ([_, ..], _) => new Attribution(declared, "Its key fits several states that grain classes declare"),
            _ when Storage.OfReplacedStorage(splits.Select(static split => (split.StateName, split.Grain))) is { } replaced => replaced,
            (_, [_]) when !Storage.HasRival => new Attribution(splits),
            (_, [_]) => new Attribution(splits, "No grain class declares it, so it may belong to another storage"),
            _ => new Attribution(splits, "No grain class declares it, and its key does not show where the grain's ID ends"),
        };
    }

    private static OldRow Row(string key, byte[] etag)
    {
        var slash = key.LastIndexOf('/');
        var grain = GrainId.TryParse(key[..Math.Max(slash, 0)], out var parsed) ? parsed : default;
        return new OldRow(key, key[(slash + 1)..], grain, Encoding.UTF8.GetString(etag));
    }
}
