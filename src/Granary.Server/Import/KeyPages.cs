using System.Runtime.CompilerServices;
using Google.Protobuf;
using Granary.Client.Connections;
using Granary.Mvcc.Keys;
using Granary.Protos;
using Granary.Server.Commands;

namespace Granary.Server.Import;

/// <summary>Reads the key-values of a server, by default all, in key order, in pages of a few MiB regardless of the size of the values.</summary>
internal sealed class KeyPages(RemoteServer server, KeyRange? keys = null)
{
    private const int PageBytes = 2 << 20;
    private const int FirstPageKeyValues = 64;

    // A server may hold a whole page in memory before it sends any of it, and the values to come may be larger than those before.
    private const int MaxKeyValues = 10_000;
    private const int MinKeyValues = 4;

    private static readonly ByteString All = ByteString.CopyFrom(0);

    private int _limit = FirstPageKeyValues;

    // The largest recent value: large values tend to be close together.
    private int _largest;

    private long _keyValues;
    private long _bytes;

    /// <summary>The key at which the next page begins.</summary>
    public ByteString First { get; private set; } = keys?.Start ?? All;

    public bool IsAtEnd { get; private set; }

    /// <summary>Returns the server's current revision and its number of keys.</summary>
    public static Task<(long Revision, long Count)> Count(RemoteServer server, CancellationToken cancellationToken) =>
        Count(server, KeyRange.All, cancellationToken);

    /// <summary>The same for some of its keys, which needs no permission for the others.</summary>
    public static async Task<(long Revision, long Count)> Count(RemoteServer server, KeyRange keys, CancellationToken cancellationToken)
    {
        var response = await server.Calls.Invoke(
            UnaryMethods.Range, new RangeRequest { Key = keys.Start, RangeEnd = keys.End, CountOnly = true }, cancellationToken);
        return (response.Header.Revision, response.Count);
    }

    /// <summary>The remaining key-values at a revision.</summary>
    public async IAsyncEnumerable<KeyValue> Read(long revision, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        while (!IsAtEnd)
        {
            foreach (var keyValue in await Next(revision, cancellationToken))
            {
                yield return keyValue;
            }
        }
    }

    /// <summary>Reads the next page at a revision. A failed call can be retried, and then requests a smaller page.</summary>
    public async Task<IReadOnlyList<KeyValue>> Next(long revision, CancellationToken cancellationToken)
    {
        var limit = _limit;
        _limit = Math.Max(MinKeyValues, limit / 4);
        var page = await server.Calls.Invoke(
            UnaryMethods.Range, new RangeRequest { Key = First, RangeEnd = keys?.End ?? All, Limit = limit, Revision = revision }, cancellationToken);
        IsAtEnd = !page.More;
        if (page.Kvs.Count > 0)
        {
            First = KeyRange.Successor(page.Kvs[^1].Key);
            Plan(page);
        }

        return page.Kvs;
    }

    /// <summary>Sizes the next page from the key-values of this page and of all pages so far. The count at most doubles.</summary>
    private void Plan(RangeResponse page)
    {
        var bytes = page.CalculateSize();
        _keyValues += page.Kvs.Count;
        _bytes += bytes;
        _largest = Math.Max(page.Kvs.Max(static keyValue => keyValue.Value.Length), _largest * 3 / 4);
        var expected = Math.Max(Math.Max(bytes / page.Kvs.Count, _bytes / _keyValues), Math.Max(1, _largest / 8));
        _limit = (int)Math.Clamp(PageBytes / expected, MinKeyValues, Math.Clamp(2 * page.Kvs.Count, MinKeyValues, MaxKeyValues));
    }
}
