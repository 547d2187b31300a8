using System.Text.RegularExpressions;
using Newtonsoft.Json;
using Newtonsoft.Json.Serialization;

namespace Granary.Streams.Hosting;

/// <summary>Names this assembly instead of Granary.Streams.Client in the JSON of grain state, such as for a handle or a token.</summary>
/// <remarks>
/// Orleans' default serializer for grain state ignores aliases and stores assembly names. During an upgrade, a grain can move to a silo
/// whose release has no Granary.Streams.Client. Every release resolves the name of this assembly, which forwards the types.
/// </remarks>
internal sealed partial class StoredTypeNames(ISerializationBinder inner) : ISerializationBinder
{
    private const string StoredAssembly = "Granary.Streams";

    public static void AddTo(JsonSerializerSettings settings) =>
        settings.SerializationBinder = new StoredTypeNames(settings.SerializationBinder!);

    public Type BindToType(string? assemblyName, string typeName) => inner.BindToType(assemblyName, typeName);

    public void BindToName(Type serializedType, out string? assemblyName, out string? typeName)
    {
        inner.BindToName(serializedType, out assemblyName, out typeName);
        assemblyName = ToStored(assemblyName);

        // The name of a generic type contains the assemblies of its arguments.
        typeName = ToStored(typeName);
    }

    private static string? ToStored(string? name) => name is null ? null : ClientAssembly().Replace(name, StoredAssembly);

    [GeneratedRegex(@"(?<=^|, ?)Granary\.Streams\.Client(?=$|[,\]])")]
    private static partial Regex ClientAssembly();
}
