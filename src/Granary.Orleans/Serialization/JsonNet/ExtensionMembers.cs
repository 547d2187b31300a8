using Newtonsoft.Json.Serialization;

namespace Granary.Orleans.Serialization.JsonNet;

/// <summary>The dictionary with <c>[JsonExtensionData]</c>, whose entries are members of its object's text.</summary>
internal sealed class ExtensionMembers(JsonObjectContract contract, TypeCodec values)
{
    public void Write(StateWriter writer, object instance)
    {
        foreach (var (key, value) in contract.ExtensionDataGetter?.Invoke(instance) ?? [])
        {
            var name = $"{key}";
            if (Header.IsMarker(name) || contract.Properties.GetClosestMatchProperty(name) is { Ignored: false })
            {
                throw writer.Refusal($"The key '{name}' of its [JsonExtensionData] is the name of a member. Use an ordinary dictionary.");
            }

            writer.Json.WritePropertyName(name);
            writer.Write(value, values);
        }
    }

    public void Add(StateReader reader, object instance, List<(string Name, int Offset)> members)
    {
        foreach (var (name, offset) in members)
        {
            contract.ExtensionDataSetter?.Invoke(instance, name, reader.ReadAt(offset, values));
        }
    }
}
