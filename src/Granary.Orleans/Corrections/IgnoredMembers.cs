using System.Text.Json;
using Granary.Client;
using Granary.Orleans.Serialization;
using Orleans.Storage;

namespace Granary.Orleans.Corrections;

/// <summary>Finds the members of a JSON text that the grain would not get as they were entered, such as a misspelled one.</summary>
internal static class IgnoredMembers
{
    /// <summary>Returns an objection to the first one; null if there is none, or if the serializer does not use JSON.</summary>
    /// <param name="serializer">The storage's serializer.</param>
    /// <param name="type">The type of the state.</param>
    /// <param name="entered">The text that the serializer has read.</param>
    /// <param name="rewritten">What it has written for the result.</param>
    /// <param name="stored">The current text. What it has already, such as a later release's member, is no objection.</param>
    public static string? Objection(IGrainStorageSerializer serializer, Type type, Bytes entered, Bytes rewritten, Bytes stored)
    {
        var own = serializer is JsonStateSerializer json && json.Describe(type).IsOfFields ? json : null;
        if (own is null && !(IsObject(entered) && IsObject(rewritten)))
        {
            return null;
        }

        var kept = JsonValues.Of(rewritten.Memory);
        if (FindRepeated(JsonValues.Of(entered.Memory), kept) is { } repeated)
        {
            return $"{repeated.Path} occurs twice, so the grain would get only one of its values. Remove the other one.";
        }

        var text = Upgraded(entered);
        var values = JsonValues.Of(text);
        var earlier = ValuesOrNone(() => Upgraded(stored)).ToLookup(static one => one.Path);
        if (own is null)
        {
            // Only names are compared, because the serializer may nest a collection differently, or refer to an object that occurs twice.
            var names = kept.Select(static one => one.Name).ToHashSet(StringComparer.OrdinalIgnoreCase);
            return Unknown(type, values.Find(one => !names.Contains(one.Name) && !IsMarker(one) && !IsDefault(one) && IsNew(one)));
        }

        var byOffset = values.ToDictionary(static one => one.Offset);
        foreach (var skipped in own.FindSkipped(type, text))
        {
            var value = byOffset[skipped.Offset];
            var place = value.Path is "" ? "The state" : value.Path;
            var objection = skipped switch
            {
                { IsComputed: true } => ObjectionToComputed(value),
                _ when !IsNew(value) => null,
                { Expected: { } expected } => $"{place} takes {expected}, but has {value.Element.GetRawText()}. Correct the value.",
                { ReadAs: { } read } => $"{place} has {value.Element.GetRawText()}, which the grain would get as {read}. Use that form.",
                _ => IsMarker(value) ? null : Unknown(type, value),
            };
            if (objection is not null)
            {
                return objection;
            }
        }

        return null;

        bool IsNew(JsonValues.Value value) => !earlier[value.Path].Any(one => JsonElement.DeepEquals(one.Element, value.Element));

        string? ObjectionToComputed(JsonValues.Value computed)
        {
            var actual = kept.Find(one => one.Path == computed.Path);
            var isEdited = actual is null ? IsNew(computed) : !computed.HasSameData(actual);
            return isEdited ? Computed(type, computed, isKept: actual is not null) : null;
        }

        ReadOnlyMemory<byte> Upgraded(Bytes state) => own is null ? state.Memory : StateUpgrade.ApplyAll(own.Describe(type), state.Memory);
    }

    // Names that differ in case are one member, unless both are kept, as the keys of a dictionary are.
    private static JsonValues.Value? FindRepeated(List<JsonValues.Value> values, List<JsonValues.Value> kept)
    {
        var keptPaths = kept.Select(static one => one.Path).ToHashSet();
        return values.Where(static one => one.Name is not null).GroupBy(static one => (one.Parent, one.Name!.ToUpperInvariant()))
            .Where(static same => same.Count() > 1)
            .FirstOrDefault(same => same.DistinctBy(static one => one.Name).Count(one => keptPaths.Contains(one.Path)) < same.Count())
            ?.Last();
    }

    // The state may be missing, or be the damage that the correction repairs.
    private static List<JsonValues.Value> ValuesOrNone(Func<ReadOnlyMemory<byte>> read)
    {
        try
        {
            return JsonValues.Of(read());
        }
        catch (Exception failure) when (failure is JsonException or InvalidOperationException)
        {
            return [];
        }
    }

    private static string? Unknown(Type type, JsonValues.Value? member) => member is null
        ? null
        : $"{type.Name} has no member at {member.Path}, so the grain would not get its value. Correct the name, or remove it.";

    private static string Computed(Type type, JsonValues.Value member, bool isKept) =>
        $"{type.Name} computes {member.Path} from other members, so the grain would not get its value. " +
        (isKept ? "Change those members, and this one to match." : "Change those members, and remove this one.");

    private static bool IsObject(Bytes text) => text.Span.TrimStart(" \t\r\n"u8).StartsWith((byte)'{');

    private static bool IsMarker(JsonValues.Value member) => member.Name is null or "$id" or "$ref" or "$type" or "$value" or "$values";

    // Another serializer may leave out such a value.
    private static bool IsDefault(JsonValues.Value member) => member.Element.ValueKind is JsonValueKind.Null or JsonValueKind.False
        || (member.Element.ValueKind == JsonValueKind.Number && member.Element.GetDouble() == 0);
}
