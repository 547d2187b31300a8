using Google.Protobuf;
using Granary.Mvcc.Evaluation;
using Granary.Mvcc.Keys;
using Granary.Protos.Admin;
using Granary.Streams.Reading;

namespace Granary.Grains.Subscriptions;

/// <summary>Finds what applications have stored about their subscriptions to a store's keys, also those that are not running.</summary>
public sealed class StoredSubscriptions(IKeyspaceView view)
{
    private const string Root = "orleans/";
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
