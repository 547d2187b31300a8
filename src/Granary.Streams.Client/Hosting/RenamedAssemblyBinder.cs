using System.Text.RegularExpressions;
using Newtonsoft.Json.Serialization;

namespace Granary.Streams.Hosting;

/// <summary>Reads grain state in JSON that names the assembly Granary.Streams for a handle, a token or a commit.</summary>
/// <remarks>Orleans' default serializer for grain state ignores aliases. Releases up to 0.2.0-alpha.0.1373 have stored that name.</remarks>
internal sealed partial class RenamedAssemblyBinder(ISerializationBinder inner) : ISerializationBinder
{
    public ISerializationBinder Inner => inner;

    // The name of a generic type contains the assemblies of its arguments.
    public Type BindToType(string? assemblyName, string typeName) =>
        inner.BindToType(assemblyName is null ? null : Rename(assemblyName), Rename(typeName));

    public void BindToName(Type serializedType, out string? assemblyName, out string? typeName) =>
        inner.BindToName(serializedType, out assemblyName, out typeName);

    public static string Rename(string name) => StoredAssembly().Replace(name, "Granary.Streams.Client");

    [GeneratedRegex(@"(?<=^|, ?)Granary\.Streams(?=$|[,\]])")]
    private static partial Regex StoredAssembly();
}
