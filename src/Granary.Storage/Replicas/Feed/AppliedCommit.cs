using System.Diagnostics;
using Google.Protobuf;
using Granary.Mvcc.Evaluation;
using Granary.Mvcc.Keys;
using Granary.Protos;

namespace Granary.Storage.Replicas.Feed;

/// <summary>
/// A commit as the replica applied it: one revision and its changes in order, each with the version that it superseded. A bulk deletion does not list its
/// keys.
/// </summary>
/// <param name="Revision">The revision of all of its changes.</param>
/// <param name="Effects">The changes; the index in the list is the sub-revision.</param>
/// <param name="Span">The trace span of the commit; default if none of its requests is sampled.</param>
public sealed record AppliedCommit(long Revision, IReadOnlyList<Effect> Effects, ActivityContext Span)
{
    // The memory of a change, its messages and its list slots, excluding key and value.
    private const int OverheadBytes = 256;

    /// <summary>Whether every change is listed; otherwise the changes must be read from the store.</summary>
    public bool HasEvents { get; } = HaveEvents(Effects);

    // The index of the first change of each key, built on first use.
    private Dictionary<ByteString, int>? _first;

    /// <summary>Roughly the memory that it takes.</summary>
    public long SizeBytes { get; } = Size(Effects);

    /// <summary>
    /// The change as a watch event. A delete has only the key and the mod revision. Except for a create, the event includes the version that the key had
    /// before this revision.
    /// </summary>
    public Event EventAt(int sub)
    {
        var effect = Effects[sub];
        return new Event
        {
            Type = effect.IsDelete ? Event.Types.EventType.Delete : Event.Types.EventType.Put,
            Kv = effect.KeyValue,
            PrevKv = !effect.IsDelete && effect.KeyValue.CreateRevision == Revision ? null : Before(effect),
        };
    }

    /// <summary>The key's version before the commit. If the commit changes the key several times, only the first change superseded it.</summary>
    private KeyValue? Before(Effect effect)
    {
        if (effect.PreviousModRevision != Revision)
        {
            return effect.Previous;
        }

        _first ??= FirstChanges();
        var firstSub = _first[effect.KeyValue.Key];
        return Effects[firstSub].Previous;
    }

    private Dictionary<ByteString, int> FirstChanges()
    {
        var first = new Dictionary<ByteString, int>(KeyComparer.Instance);
        for (var sub = 0; sub < Effects.Count; sub++)
        {
            first.TryAdd(Effects[sub].KeyValue.Key, sub);
        }

        return first;
    }

    private static bool HaveEvents(IReadOnlyList<Effect> effects)
    {
        for (var i = 0; i < effects.Count; i++)
        {
            if (effects[i].Bulk is not null)
            {
                return false;
            }
        }

        return true;
    }

    private static long Size(IReadOnlyList<Effect> effects)
    {
        var size = (long)OverheadBytes;
        for (var i = 0; i < effects.Count; i++)
        {
            var effect = effects[i];
            size += OverheadBytes + effect.KeyValue.Key.Length + effect.KeyValue.Value.Length + (effect.Previous?.Value.Length ?? 0);
        }

        return size;
    }
}
