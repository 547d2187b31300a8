using System.Reflection;
using Granary.Orleans.Serialization.Objects;
using Newtonsoft.Json;
using Newtonsoft.Json.Serialization;
using Orleans;
using JsonIncludeAttribute = System.Text.Json.Serialization.JsonIncludeAttribute;

namespace Granary.Orleans.Serialization.JsonNet;

/// <summary>Json.NET's default contracts, whose properties also know their members.</summary>
internal class VisibleContracts : DefaultContractResolver
{
    public static MemberInfo? MemberOf(JsonProperty property) => (property.AttributeProvider as Attributes)?.Member;

    /// <summary>Returns the contract that a collection class would have if it were an object.</summary>
    public JsonObjectContract AsObject(Type type) => CreateObjectContract(type);

    // 0.2.0-alpha.0.1561 stores a private property with an ID through its accessors. One with [JsonInclude] may convert an
    // excluded member.
    protected override List<MemberInfo> GetSerializableMembers(Type objectType)
    {
        var members = base.GetSerializableMembers(objectType);
        for (var level = objectType; level is not null && !TypeOrigin.IsFramework(level); level = level.BaseType)
        {
            var marked = level.GetProperties(TypeFields.Declared).Where(IsMarked);
            members.AddRange([.. marked.Where(property => !members.Exists(one => one.Name == property.Name))]);
        }

        return members;

        static bool IsMarked(PropertyInfo property) => property.IsDefined(typeof(IdAttribute))
            || (property.IsDefined(typeof(JsonIncludeAttribute)) && property.CanWrite && !TypeFields.HasAutomaticGetter(property));
    }

    protected override JsonProperty CreateProperty(MemberInfo member, MemberSerialization memberSerialization)
    {
        var property = base.CreateProperty(member, memberSerialization);

        // A base class's private setter is visible only through that class.
        var declared = member.DeclaringType!.GetMemberWithSameMetadataDefinitionAs(member);
        property.AttributeProvider = new Attributes(declared);
        return property;
    }

    private sealed class Attributes(MemberInfo member) : ReflectionAttributeProvider(member)
    {
        public MemberInfo Member => member;
    }
}
