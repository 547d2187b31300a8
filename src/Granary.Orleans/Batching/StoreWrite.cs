using Granary.Client;
using Granary.Protos;

namespace Granary.Orleans.Batching;

/// <summary>A provider's txn, which may become a part of a larger one.</summary>
/// <param name="Key">Stands for all keys that it uses. Writes with different ones have only their claims in common.</param>
/// <param name="ValueBytes">The size of its values.</param>
/// <param name="Then">With more than <see cref="MaxOperations"/> operations, the write is sent alone.</param>
internal sealed record StoreWrite(Bytes Key, int ValueBytes, params Operation[] Then)
{
    /// <summary>A server counts a nested txn's operations together with those of the batch, and allows 128 by default.</summary>
    public const int MaxOperations = 32;

    // A server's limit applies to each nested txn by itself, less the operations or conditions of the enclosing one.
    private const int GroupOperations = 64;

    // For a request's tags and lengths, and for keys that are longer than the one that stands for them.
    private const int BytesPerOperation = 64;

    public Condition[] If { get; init; } = [];

    /// <summary>Only for <see cref="StoreBatcher.Txn"/>.</summary>
    public Operation[] Else { get; init; } = [];

    /// <summary>What it must not share with another write of its batch, such as a unique value or a stream.</summary>
    public Bytes[] Claims { get; init; } = [];

    /// <summary>A put that must have the same revision. It is made once for a batch, which has only writes with the same mark.</summary>
    public WriteMark? Mark { get; init; }

    /// <summary>A grain that the <see cref="RecoveryNotice"/> of the same revision must name. A batch puts one for all.</summary>
    public WriteNotice? Notice { get; init; }

    /// <summary>The operations of this write if it is sent alone. Many are nested in groups, and have no results of their own.</summary>
    public Operation[] MarkedThen
    {
        get
        {
            // etcd's quota overlooks nested puts, so the first operation stays outside.
            var then = Then.Length <= GroupOperations ? Then : [Then[0], .. Then[1..].Chunk(GroupOperations).Select(Group)];
            return [.. then, .. SharedPuts([this])];
        }
    }

    public bool IsLarge => Math.Max(If.Length, Then.Length) > MaxOperations;

    public int EstimatedBytes => ValueBytes + ((If.Length + Then.Length + Else.Length) * (Key.Length + BytesPerOperation));

    /// <summary>Whether a branch has a put, for which a full store rejects the whole txn.</summary>
    public bool HasPut => Mark is not null || Notice is not null || Array.Exists(Then, Puts) || Array.Exists(Else, Puts);

    public static StoreWrite Put(Bytes key, Bytes value) => new(key, value.Length, Op.Put(key, value));

    /// <summary>Returns the mark and the notices of some writes.</summary>
    public static Operation[] SharedPuts(IReadOnlyList<StoreWrite> writes)
    {
        Operation[] mark = writes[0].Mark is { } shared ? [shared.Put] : [];
        if (writes.All(static write => write.Notice is null))
        {
            return mark;
        }

        var notices = writes.Select(static write => write.Notice).OfType<WriteNotice>()
            .GroupBy(static one => one.Key, static one => one.Grain);
        return [.. mark, .. notices.Select(static grains => Op.Put(grains.Key, RecoveryNotice.ValueOfUpdate(grains)))];
    }

    /// <summary>Returns null if all parts are.</summary>
    public static StoreWrite? Combine(params ReadOnlySpan<StoreWrite?> parts)
    {
        StoreWrite? all = null;
        foreach (var part in parts)
        {
            all = all?.With(part) ?? part;
        }

        return all;
    }

    /// <summary>Adds the conditions, operations and claims of another write that has no alternative.</summary>
    public StoreWrite With(StoreWrite? part) => part is null ? this : this with
    {
        ValueBytes = ValueBytes + part.ValueBytes,
        If = [.. If, .. part.If],
        Then = [.. Then, .. part.Then],
        Claims = [.. Claims, .. part.Claims],
        Mark = Mark ?? part.Mark,
        Notice = Notice ?? part.Notice,
    };

    private static Operation Group(Operation[] operations) => Op.Txn([], operations, []);

    private static bool Puts(Operation operation) => Puts(operation.Request);

    private static bool Puts(RequestOp request) =>
        request.RequestPut is not null || (request.RequestTxn is { } txn && (txn.Success.Any(Puts) || txn.Failure.Any(Puts)));
}

/// <param name="Key">The key of the service's notices.</param>
/// <param name="Grain">The ID of the grain.</param>
internal sealed record WriteNotice(Bytes Key, string Grain);

/// <summary>A put that says something about all other writes of its revision.</summary>
internal sealed class WriteMark(Bytes key, Bytes value)
{
    public Operation Put { get; } = Op.Put(key, value);
}
