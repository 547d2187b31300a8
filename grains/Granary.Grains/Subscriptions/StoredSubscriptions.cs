using System.Text.Json;
using Google.Protobuf;
using Granary.Mvcc.Evaluation;
using Granary.Mvcc.Keys;
using Granary.Protos.Admin;
using Granary.Streams.Reading;
using Granary.Streams.Registry;

namespace Granary.Grains.Subscriptions;

/// <summary>Finds what applications have stored about their subscriptions to a store's keys, also those that are not running.</summary>
public sealed class StoredSubscriptions(IKeyspaceView view)
{
    private const string Root = OrleansKeys.Prefix;
    private const int MaxServices = 200;

    private static readonly string[] Folders = ["streams/implicit/", "streams/subscriptions/", "subscriptions/"];

    // The entries that the searches may still scan, which include deleted keys.
    private int _budget = 1_000_000;

    public bool Any() =>
        Services().Any(service => Array.Exists(Folders, folder => FirstKeyIn(ReservedKeys.Under($"{Root}{service}/{folder}")) is not null));

    /// <summary>Returns the reports of the silos that use the store as its clients.</summary>
    public List<StoredReport> ReadReports()
    {
        List<StoredReport> reports = [];
        foreach (var keys in Services().Select(ReservedKeys.OfService))
        {
            using var cursor = view.Scan(ReservedKeys.Under(keys.Reports), view.Revision);
            while (cursor.MoveNext(ref _budget) == CursorMove.KeyValue)
            {
                var pair = view.Find(ByteString.CopyFrom(cursor.Key), view.Revision)!;
                try
                {
                    var skips = $"{keys.Skips}{pair.Key.ToStringUtf8()[keys.Reports.Length..]}/";
                    reports.Add(new StoredReport(SubscriptionListResponse.Parser.ParseFrom(pair.Value), skips, pair.Lease));
                }
                catch (InvalidProtocolBufferException)
                {
                    // Another client has written the key.
                }
            }
        }

        return reports;
    }

    /// <summary>Returns the oldest revision that a subscriber has yet to receive, and the key of its checkpoint.</summary>
    /// <remarks>It omits the subscribers that a compaction has overtaken, because they continue from the current keys.</remarks>
    public (long Revision, string Key)? OldestNeeded()
    {
        (long Revision, string Key)? oldest = null;
        foreach (var keys in Services().Select(ReservedKeys.OfService))
        {
            using var cursor = view.Scan(ReservedKeys.Under(keys.Checkpoints), view.Revision);
            while (cursor.MoveNext(ref _budget) == CursorMove.KeyValue)
            {
                var pair = cursor.Read(withValue: true);
                foreach (var next in PositionsIn(pair).Where(next => next >= view.CompactedRevision))
                {
                    oldest = oldest?.Revision <= next ? oldest : (next, pair.Key.ToStringUtf8());
                }
            }
        }

        return oldest;
    }

    private static long[] PositionsIn(Protos.KeyValue pair)
    {
        // Such a checkpoint stays where it was at the upgrade, while its successor advances.
        if (PredecessorSubscription.HasKey(pair.Key.ToStringUtf8()))
        {
            return [];
        }

        try
        {
            var checkpoint = Checkpoint.Parse(pair);
            return [checkpoint.Next, .. checkpoint.Lagging.Select(static one => one.Next)];
        }
        catch (JsonException)
        {
            // Another client has written the key.
            return [];
        }
    }

    private IEnumerable<string> Services()
    {
        var rest = ReservedKeys.Under(Root);
        for (var i = 0; i < MaxServices && FirstKeyIn(rest) is { } key; i++)
        {
            var service = key.ToStringUtf8().Split('/')[1];
            yield return service;

            // A key such as orleans/a sorts before orleans/a-b/, which must not be passed.
            var ofService = ReservedKeys.Under($"{Root}{service}/");
            rest = rest with { Start = key.Span.StartsWith(ofService.Start.Span) ? ofService.End : KeyRange.Successor(key) };
        }
    }

    private ByteString? FirstKeyIn(KeyRange keys)
    {
        using var cursor = view.Scan(keys, view.Revision);
        return cursor.MoveNext(ref _budget) == CursorMove.KeyValue ? ByteString.CopyFrom(cursor.Key) : null;
    }
}
