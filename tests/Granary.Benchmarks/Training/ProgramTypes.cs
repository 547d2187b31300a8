using System.Reflection.Metadata;
using System.Reflection.PortableExecutable;
using System.Runtime.InteropServices;

namespace Granary.Benchmarks.Training;

/// <summary>The types that a program's assemblies define, by their full names. Several assemblies may have an internal type of the same name.</summary>
internal sealed class ProgramTypes
{
    private static readonly TypeNameParseOptions LongNames = new() { MaxNodes = 200 };

    private readonly Dictionary<MetadataReader, PEReader> _fileOf;
    private readonly ILookup<string, (MetadataReader Assembly, TypeDefinitionHandle Type)> _types;

    /// <param name="assemblies">The assemblies' paths. Files that are not assemblies are skipped.</param>
    public ProgramTypes(IEnumerable<string> assemblies)
    {
        _fileOf = assemblies.Select(static path => new PEReader(ImmutableCollectionsMarshal.AsImmutableArray(File.ReadAllBytes(path))))
            .Where(static file => file.HasMetadata)
            .ToDictionary(static file => file.GetMetadataReader());
        _types = _fileOf.Keys
            .SelectMany(static assembly => assembly.TypeDefinitions.Select(type => (assembly, type)))
            .ToLookup(static found => NameOf(found.assembly, found.type));
    }

    /// <summary>Returns null if the text is not a type name.</summary>
    public static TypeName? Parse(ReadOnlySpan<char> name) => TypeName.TryParse(name, out var parsed, LongNames) ? parsed : null;

    /// <summary>The full name, with the namespace and a plus sign after each enclosing type.</summary>
    public static string NameOf(MetadataReader assembly, TypeDefinitionHandle handle)
    {
        var type = assembly.GetTypeDefinition(handle);
        return type.IsNested ? $"{NameOf(assembly, type.GetDeclaringType())}+{assembly.GetString(type.Name)}" : NameOf(assembly, type.Namespace, type.Name);
    }

    /// <summary>The full name of a type that is not nested.</summary>
    public static string NameOf(MetadataReader assembly, StringHandle space, StringHandle name) => $"{assembly.GetString(space)}.{assembly.GetString(name)}".TrimStart('.');

    public static string NameOf(MetadataReader assembly) => assembly.GetString(assembly.GetAssemblyDefinition().Name);

    /// <summary>The name of an assembly that defines a type, or null.</summary>
    public string? AssemblyOf(string type) => _types[type].Select(static found => NameOf(found.Assembly)).FirstOrDefault();

    /// <summary>The method of a profile, in each assembly that has it. Overloads of the same size cannot be told apart, and are left out.</summary>
    public IEnumerable<(TypeName Owner, MetadataReader Assembly, MethodDefinition Method)> Find(MethodProfile profile)
    {
        // Any dot may end the type: constructors and explicit implementations have dots in their own names.
        var name = profile.Name;
        for (var dot = name.IndexOf('.'); dot >= 0; dot = name.IndexOf('.', dot + 1))
        {
            if (Parse(name.AsSpan(0, dot)) is not { } owner)
            {
                continue;
            }

            foreach (var (assembly, type) in _types[(owner.IsConstructedGenericType ? owner.GetGenericTypeDefinition() : owner).FullName])
            {
                var named = assembly.GetTypeDefinition(type).GetMethods().Select(assembly.GetMethodDefinition)
                    .Where(method => assembly.StringComparer.Equals(method.Name, name[(dot + 1)..]));
                if (named.Where(method => CodeBytes(assembly, method) == profile.CodeBytes).ToList() is [var only])
                {
                    yield return (owner, assembly, only);
                }
            }
        }
    }

    private int CodeBytes(MetadataReader assembly, MethodDefinition method) =>
        method.RelativeVirtualAddress == 0 ? 0 : _fileOf[assembly].GetMethodBody(method.RelativeVirtualAddress).GetILReader().Length;
}
