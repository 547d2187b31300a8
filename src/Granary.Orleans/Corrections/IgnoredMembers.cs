using System.Text.Json;
using Granary.Client;
using Granary.Orleans.Serialization;
using Orleans.Storage;

namespace Granary.Orleans.Corrections;

/// <summary>Finds the members of a JSON text that a serializer has passed over, such as a misspelled one.</summary>
internal static class IgnoredMembers
{
    /// <summary>Returns an objection to the first one; null if there is none, or if the serializer does not use JSON.</summary>
    /// <param name="serializer">The storage's serializer.</param>
    /// <param name="type">The type of the state.</param>
    /// <param name="entered">The text that the serializer has read.</param>
    /// <param name="rewritten">What it has written for the result.</param>
    public static string? Objection(IGrainStorageSerializer serializer, Type type, Bytes entered, Bytes rewritten)
    {
        if (!IsObject(entered) || !IsObject(rewritten))
        {
            return null;
        }

        var (values, kept) = (JsonValues.Of(entered.Memory), JsonValues.Of(rewritten.Memory));
        if (serializer is not JsonStateSerializer own || !own.Describe(type).IsOfFields)
        {
            // Only names are compared, because the serializer may nest a collection differently, or refer to an object that occurs twice.
            var names = kept.Select(static one => one.Name).ToHashSet(StringComparer.OrdinalIgnoreCase);
            return Unknown(type, values.Find(one => !names.Contains(one.Name) && !MayBeOmitted(one)));
        }

        foreach (var skipped in own.FindSkipped(type, entered.Memory))
        {
            var value = values.Find(one => one.Offset == skipped.Offset)!;
            if (!skipped.IsComputed && !MayBeOmitted(value))
            {
                return Unknown(type, value);
            }

            if (skipped.IsComputed && kept.Find(one => one.Path == value.Path) is { } computed && !value.HasSameData(computed))
            {
                return $"{type.Name} computes {value.Path} from other members, so the grain would not get its value. " +
                    "Change those members, and this one to match.";
            }
        }

        return null;
    }

    private static string? Unknown(Type type, JsonValues.Value? member) => member is null
        ? null
        : $"{type.Name} has no member at {member.Path}, so the grain would not get its value. Correct the name, or remove it.";

    private static bool IsObject(Bytes text) => text.Span.TrimStart(" \t\r\n"u8).StartsWith((byte)'{');

    private static bool MayBeOmitted(JsonValues.Value member) => member.Name is null or ['$', ..]
        || member.Element.ValueKind is JsonValueKind.Null or JsonValueKind.False
        || (member.Element.ValueKind == JsonValueKind.Number && member.Element.GetDouble() == 0);
}
