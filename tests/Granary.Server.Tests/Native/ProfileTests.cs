using System.Diagnostics;
using System.IO.Compression;
using System.Reflection;
using System.Reflection.Metadata;
using System.Reflection.PortableExecutable;
using Granary.TestSupport;

namespace Granary.Server.Tests.Native;

/// <summary>The native compiler's profile still describes the server. The compiler itself silently ignores methods that it cannot find.</summary>
public sealed class ProfileTests
{
    private const double MaxMissingFraction = 0.1;
    private const string Remedy = "Profile.mibc is stale. Regenerate it with: dotnet run -c Release --project tests/Granary.Benchmarks -- train";

    private const BindingFlags Declared = BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.Instance | BindingFlags.Static | BindingFlags.DeclaredOnly;

    [Fact]
    public void Nine_in_ten_of_the_profiled_Granary_methods_still_exist()
    {
        var methods = ReadMethods().FindAll(static method => method.Assembly.StartsWith("granary", StringComparison.OrdinalIgnoreCase));
        Assert.NotEmpty(methods);
        var missing = methods.FindAll(static method => !Exists(method));
        Assert.True(missing.Count <= methods.Count * MaxMissingFraction, $"""
            {Remedy}
            {missing.Count} of its {methods.Count} methods in Granary's assemblies no longer exist, such as:
            {string.Join('\n', missing.DistinctBy(static method => method.Type).Take(10).Select(static method => $"{method.Type}.{method.Name} in {method.Assembly}"))}
            """);
    }

    [Fact]
    public void The_profile_was_trained_on_these_minor_versions_of_dotnet_and_Orleans()
    {
        // The file and assembly versions of Orleans omit the minor version.
        var orleans = FileVersionInfo.GetVersionInfo(Path.Combine(AppContext.BaseDirectory, "Orleans.Runtime.dll")).ProductVersion!.Split('.');
        var current = $".NET {Environment.Version.ToString(2)}\nOrleans {orleans[0]}.{orleans[1]}\n";
        using var profile = OpenProfile();
        using var text = new StreamReader(profile.GetEntry("versions.txt")?.Open() ?? new MemoryStream("unrecorded versions\n"u8.ToArray()));
        var trained = text.ReadToEnd();
        Assert.True(trained == current, $"{Remedy}\nIt was trained on:\n{trained}This build uses:\n{current}");
    }

    private static ZipArchive OpenProfile() => ZipFile.OpenRead(Path.Combine(Repository.Root, "src", "Granary.Server", "Native", "Profile.mibc"));

    private static bool Exists(ProfiledMethod method) => Type.GetType($"{method.Type}, {method.Assembly}")?.GetMember(method.Name, Declared).Length > 0;

    // The profile is a zipped assembly, whose member references are exactly the profiled methods.
    private static List<ProfiledMethod> ReadMethods()
    {
        using var profile = OpenProfile();
        using var entry = profile.GetEntry("Profile.mibc.dll")!.Open();
        using var bytes = new MemoryStream();
        entry.CopyTo(bytes);
        bytes.Position = 0;
        using var image = new PEReader(bytes);
        var metadata = image.GetMetadataReader();
        return [.. metadata.MemberReferences.Select(metadata.GetMemberReference).Select(method =>
        {
            var (assembly, type) = Resolve(metadata, method.Parent);
            return new ProfiledMethod(assembly, type, metadata.GetString(method.Name));
        })];
    }

    /// <summary>Returns the assembly and the full name of a type, or of its definition if it is generic.</summary>
    private static (string Assembly, string Type) Resolve(MetadataReader metadata, EntityHandle handle)
    {
        if (handle.Kind == HandleKind.TypeSpecification)
        {
            // ECMA-335, II.23.2.14: GENERICINST, CLASS or VALUETYPE, then the definition.
            var signature = metadata.GetBlobReader(metadata.GetTypeSpecification((TypeSpecificationHandle)handle).Signature);
            signature.Offset = 2;
            return Resolve(metadata, signature.ReadTypeHandle());
        }

        var type = metadata.GetTypeReference((TypeReferenceHandle)handle);
        var name = metadata.GetString(type.Name);
        if (type.ResolutionScope.Kind == HandleKind.TypeReference)
        {
            var outer = Resolve(metadata, type.ResolutionScope);
            return (outer.Assembly, $"{outer.Type}+{name}");
        }

        var assembly = metadata.GetAssemblyReference((AssemblyReferenceHandle)type.ResolutionScope);
        return (metadata.GetString(assembly.Name), $"{metadata.GetString(type.Namespace)}.{name}".TrimStart('.'));
    }

    private sealed record ProfiledMethod(string Assembly, string Type, string Name);
}
