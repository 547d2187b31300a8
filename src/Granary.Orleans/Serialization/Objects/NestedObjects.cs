using System.Collections;

namespace Granary.Orleans.Serialization.Objects;

/// <summary>The objects inside a state as of its last read or write, if some of them have <see cref="UnknownMembers"/>.</summary>
/// <remarks>
/// A grain may replace one with a copy, as <c>with</c> does. A read creates each string and collection anew, so an object that shares one
/// with another was made from it.
/// </remarks>
internal sealed class NestedObjects(List<object> objects)
{
    private List<object> _known = objects;

    /// <summary>Gives each copy the unknown members of its original. Returns a record whose members the write may lose, or null.</summary>
    /// <param name="current">The objects that are about to be written.</param>
    /// <param name="codecs">Those of their types.</param>
    public object? Follow(List<object> current, TypeCodecs codecs)
    {
        Dictionary<object, object> originalsByPart = new(ReferenceEqualityComparer.Instance);
        var originals = _known.FindAll(static one => UnknownMembers.Of(one)?.HasData == true);
        foreach (var original in originals)
        {
            PartsOf(original, codecs).ForEach(part => originalsByPart.TryAdd(part, original));
        }

        var lost = originals.Except(current, ReferenceEqualityComparer.Instance).ToHashSet(ReferenceEqualityComparer.Instance);
        HashSet<Type> typesOfNew = [];
        foreach (var added in current.Except<object>(_known, ReferenceEqualityComparer.Instance))
        {
            var sources = PartsOf(added, codecs).Select(part => originalsByPart.GetValueOrDefault(part))
                .Where(one => one?.GetType() == added.GetType());
            if (sources.Distinct(ReferenceEqualityComparer.Instance).ToList() is [{ } original])
            {
                UnknownMembers.Pass(original, added);
                lost.Remove(original);
            }
            else
            {
                typesOfNew.Add(added.GetType());
            }
        }

        // Any other class is changed in place, so a new object is a new thing.
        var doubtful = lost.FirstOrDefault(one => typesOfNew.Contains(one!.GetType()) && one.GetType().GetMethod("<Clone>$") is not null);
        _known = doubtful is null ? current : _known;
        return doubtful;
    }

    // .NET shares its empty strings and collections.
    private static List<object> PartsOf(object instance, TypeCodecs codecs)
    {
        var values = codecs.FieldsOf(instance.GetType())?.Description.Fields.Select(field => field.Get(instance)) ?? [];
        return [.. values.Where(static value => value is string { Length: > 0 } or ICollection { Count: > 0 }).OfType<object>()];
    }
}
