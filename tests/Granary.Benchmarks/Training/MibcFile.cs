using System.IO.Compression;
using System.Reflection;
using System.Reflection.Metadata;
using System.Reflection.Metadata.Ecma335;
using System.Reflection.PortableExecutable;

namespace Granary.Benchmarks.Training;

/// <summary>
/// Writes profiles in the format that .NET's native compiler reads: a zipped assembly whose code is never run. Its instructions only list
/// methods, numbers and types. The format is described in <c>MIbcProfileParser.cs</c> of dotnet/runtime.
/// </summary>
internal sealed class MibcFile
{
    // Indicates that offset, kind, count and other follow.
    private const int AllFields = 0xF;

    private readonly MetadataBuilder _metadata = new();
    private readonly MethodBodyStreamEncoder _bodies = new(new BlobBuilder());
    private readonly InstructionEncoder _groups = new(new BlobBuilder());
    private readonly ProgramTypes _program;
    private readonly References _references;

    public MibcFile(ProgramTypes program) => (_program, _references) = (program, new References(_metadata, program));

    /// <summary>Adds a profile. False if its method is not found.</summary>
    public bool TryAdd(MethodProfile profile)
    {
        var methods = _program.Find(profile).Select(found => _references.Method(found.Owner, found.Assembly, found.Method)).Where(static method => !method.IsNil).ToList();
        foreach (var method in methods)
        {
            // One group per method, so that a method that the compiler cannot resolve does not invalidate others.
            _groups.LoadString(_metadata.GetOrAddUserString("granary;"));
            LoadToken(_groups, AddMethod($"Group{_metadata.GetRowCount(TableIndex.MethodDef)}", Group(method, profile)));
            _groups.OpCode(ILOpCode.Pop);
        }

        return methods.Count > 0;
    }

    /// <summary>Writes the file. The compiler finds the assembly in it by the file's name, so the file cannot be renamed.</summary>
    /// <param name="path">The file.</param>
    /// <param name="versions">The versions that were trained on. They go into a second entry of the archive, which the compiler ignores.</param>
    public void Save(string path, string versions)
    {
        var name = Path.GetFileName(path);
        AddMethod("AssemblyDictionary", _groups);
        _metadata.AddModule(0, _metadata.GetOrAddString(name), _metadata.GetOrAddGuid(Guid.NewGuid()), default, default);
        _metadata.AddAssembly(_metadata.GetOrAddString(name), new Version(0, 0, 0, 0), default, default, default, AssemblyHashAlgorithm.None);
        _metadata.AddTypeDefinition(default, default, _metadata.GetOrAddString("<Module>"), default, MetadataTokens.FieldDefinitionHandle(1), MetadataTokens.MethodDefinitionHandle(1));
        var image = new BlobBuilder();
        new ManagedPEBuilder(PEHeaderBuilder.CreateLibraryHeader(), new MetadataRootBuilder(_metadata), _bodies.Builder).Serialize(image);

        using var zip = new ZipArchive(File.Create(path), ZipArchiveMode.Create);
        using (var text = new StreamWriter(zip.CreateEntry("versions.txt").Open()))
        {
            text.Write(versions);
        }

        using var entry = zip.CreateEntry($"{name}.dll", CompressionLevel.SmallestSize).Open();
        image.WriteContentTo(entry);
    }

    private static void LoadToken(InstructionEncoder code, EntityHandle handle)
    {
        code.OpCode(ILOpCode.Ldtoken);
        code.Token(handle);
    }

    private InstructionEncoder Group(EntityHandle method, MethodProfile profile)
    {
        var code = new InstructionEncoder(new BlobBuilder());
        LoadToken(code, method);
        code.LoadString(_metadata.GetOrAddUserString("InstrumentationDataStart"));
        foreach (var probe in profile.Probes)
        {
            int[] head = [AllFields, probe.Offset, (int)probe.Kind, Math.Max(1, probe.Types.Count), probe.Other];
            Array.ForEach(head, code.LoadConstantI4);
            if (probe.Kind != ProbeKind.Types)
            {
                code.LoadConstantI4((int)Math.Min(probe.Count, int.MaxValue));
            }

            foreach (var name in probe.Types)
            {
                LoadType(code, name);
            }
        }

        code.LoadString(_metadata.GetOrAddUserString("InstrumentationDataEnd"));
        code.OpCode(ILOpCode.Pop);
        return code;
    }

    private void LoadType(InstructionEncoder code, string name)
    {
        if (ProgramTypes.Parse(name) is { } parsed && _references.Type(parsed) is { IsNil: false } type)
        {
            LoadToken(code, type);
        }
        else
        {
            code.LoadConstantI4(0);
        }
    }

    private MethodDefinitionHandle AddMethod(string name, InstructionEncoder code)
    {
        var signature = new BlobBuilder();
        new BlobEncoder(signature).MethodSignature().Parameters(0, static result => result.Void(), static _ => { });
        return _metadata.AddMethodDefinition(
            MethodAttributes.Public | MethodAttributes.Static, MethodImplAttributes.IL, _metadata.GetOrAddString(name), _metadata.GetOrAddBlob(signature),
            _bodies.AddMethodBody(code), MetadataTokens.ParameterHandle(1));
    }
}
