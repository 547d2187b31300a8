using System.Runtime.CompilerServices;
using Granary.Orleans.Serialization.Collections;
using Granary.Orleans.Serialization.Objects;
using Newtonsoft.Json;
using Newtonsoft.Json.Serialization;

namespace Granary.Orleans.Serialization.JsonNet;

/// <summary>Makes Json.NET store an application's fields too, in the objects that a converter hands back to it.</summary>
internal sealed class FieldContracts(TypeCodecs codecs) : VisibleContracts
{
    protected override JsonObjectContract CreateObjectContract(Type objectType)
    {
        var contract = base.CreateObjectContract(objectType);
        if (TypeOrigin.IsFramework(objectType) || objectType.IsAbstract)
        {
            return contract;
        }

        var description = new ObjectDescription(objectType, codecs);
        if (contract is { DefaultCreator: null, OverrideCreator: null, CreatorParameters.Count: 0 })
        {
            contract.DefaultCreator = () => RuntimeHelpers.GetUninitializedObject(objectType);
        }

        foreach (var property in contract.Properties.Where(one => !Array.Exists(description.Members, member => IsStored(member, one))))
        {
            property.Ignored = true;
        }

        foreach (var shown in description.Members.OfType<ShownProperty>().Where(static one => one.Property is { CanWrite: true }))
        {
            contract.Properties[shown.Name].Writable = true;
            contract.Properties[shown.Name].Readable = shown.Property!.CanRead;
        }

        foreach (var field in description.Fields.Where(static one => one.Codec.Problem is null && one.Problem is null))
        {
            if (!contract.Properties.Contains(field.Name))
            {
                contract.Properties.Add(new JsonProperty { PropertyName = field.Name, DeclaringType = objectType });
            }

            Bind(contract.Properties[field.Name], field);
        }

        return contract;

        static bool IsStored(StoredMember member, JsonProperty property) =>
            member.Name == property.PropertyName && member is not ShownProperty { IsExcluded: true };
    }

    private static void Bind(JsonProperty property, StoredField field)
    {
        // A setter may compute a field that the text of an earlier release lacks.
        if (field.Getter is null || !property.Writable)
        {
            property.PropertyType = field.Type;
            property.ValueProvider = new FieldValue(field);
        }

        (property.Ignored, property.Readable, property.Writable) = (false, true, true);

        // The initial value may be shared with other states, so only a collection with a comparer of its own is filled.
        var hasComparer = field.Initial is { } initial && (field.Codec as CollectionCodec)?.ComparerOf(initial) is not null;
        property.ObjectCreationHandling = hasComparer ? ObjectCreationHandling.Auto : ObjectCreationHandling.Replace;
        if (!JsonNetContract.FailsOnDefault(field.Codec) && field.Visible?.RefusesNull != true)
        {
            property.DefaultValueHandling ??= DefaultValueHandling.Include;
            property.NullValueHandling ??= NullValueHandling.Include;
        }
    }

    private sealed class FieldValue(StoredField field) : IValueProvider
    {
        public object? GetValue(object target) => field.Get(target);

        public void SetValue(object target, object? value) => field.Set(target, value);
    }
}
