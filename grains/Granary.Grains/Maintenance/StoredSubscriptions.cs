using System.Text;
using Google.Protobuf;
using Granary.Mvcc.Evaluation;
using Granary.Mvcc.Keys;

namespace Granary.Grains.Maintenance;

/// <summary>Finds out whether any application has durable subscriptions to a store's keys, also one that is not running.</summary>
internal static class StoredSubscriptions
{
    private const string Root = "orleans/";

    // These bound the search, which only decides about a warning.
    private const int MaxServices = 200;
    private const int MaxScannedEntries = 100_000;

    private static readonly string[] Folders = ["streams/implicit/", "streams/subscriptions/", "subscriptions/"];

    public static bool ExistIn(IKeyspaceView view)
    {
        var budget = MaxScannedEntries;
        var rest = Under(Root);
        for (var i = 0; i < MaxServices && FirstKeyIn(rest) is { } key; i++)
        {
            var service = $"{Root}{key[Root.Length..].Split('/')[0]}/";
            if (Array.Exists(Folders, folder => FirstKeyIn(Under(service + folder)) is not null))
            {
                return true;
            }

            rest = rest with { Start = Under(service).End };
        }

        return false;

        string? FirstKeyIn(KeyRange keys)
        {
            using var cursor = view.Scan(keys, view.Revision);
            return cursor.MoveNext(ref budget) == CursorMove.KeyValue ? Encoding.UTF8.GetString(cursor.Key) : null;
        }
    }

    private static KeyRange Under(string prefix) => KeyRange.OfPrefix(ByteString.CopyFromUtf8(prefix));
}
