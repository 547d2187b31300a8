using System.Reflection.Metadata;
using System.Reflection.Metadata.Ecma335;

namespace Granary.Benchmarks.Training;

/// <summary>
/// Creates references to a program's types and methods in the metadata of a new assembly. Signatures follow ECMA-335, II.23.2.
/// </summary>
/// <param name="metadata">The metadata of the new assembly.</param>
/// <param name="program">Resolves the assembly of a type whose name does not include it.</param>
internal sealed class References(MetadataBuilder metadata, ProgramTypes program)
{
    // Stands for any reference type in shared generic code. The compiler looks for it in an assembly that does not exist.
    private const string AnyClass = "System.__Canon";
    private const string AnyClassAssembly = "System.Private.Canon";

    private readonly Dictionary<string, AssemblyReferenceHandle> _assemblies = [];
    private readonly Dictionary<(string Assembly, string Name), EntityHandle> _types = [];
    private readonly Dictionary<BlobHandle, EntityHandle> _composedTypes = [];

    /// <summary>A type reference; nil if the program does not define the type, or generated it at run time.</summary>
    public EntityHandle Type(TypeName name, string? assembly = null)
    {
        if (name.IsSimple)
        {
            return Simple(name, assembly);
        }

        var signature = new BlobBuilder();
        if (!TryWrite(name, assembly, signature))
        {
            return default;
        }

        var blob = metadata.GetOrAddBlob(signature);
        return _composedTypes.TryGetValue(blob, out var known) ? known : _composedTypes[blob] = metadata.AddTypeSpecification(blob);
    }

    /// <summary>
    /// A method reference; nil if its type is not found. For a generic method, it refers to the code shared by all reference types.
    /// </summary>
    public EntityHandle Method(TypeName owner, MetadataReader assembly, MethodDefinition method)
    {
        if (Type(owner, ProgramTypes.NameOf(assembly)) is not { IsNil: false } type)
        {
            return default;
        }

        var signature = new BlobBuilder();
        var original = assembly.GetBlobReader(method.Signature);
        CopyMethod(assembly, ref original, signature);
        var reference = metadata.AddMemberReference(type, metadata.GetOrAddString(assembly.GetString(method.Name)), metadata.GetOrAddBlob(signature));
        var count = method.GetGenericParameters().Count;
        if (count == 0)
        {
            return reference;
        }

        var instantiation = new BlobBuilder();
        var arguments = new BlobEncoder(instantiation).MethodSpecificationSignature(count);
        for (var i = 0; i < count; i++)
        {
            arguments.AddArgument().Type(Named(AnyClassAssembly, AnyClass), isValueType: false);
        }

        return metadata.AddMethodSpecification(reference, metadata.GetOrAddBlob(instantiation));
    }

    private static int CopyNumber(ref BlobReader from, BlobBuilder to)
    {
        var number = from.ReadCompressedInteger();
        to.WriteCompressedInteger(number);
        return number;
    }

    private EntityHandle Simple(TypeName name, string? assembly) =>
        name.FullName == AnyClass ? Named(AnyClassAssembly, AnyClass)
        : program.AssemblyOf(name.FullName) is { } found ? Named(assembly ?? name.AssemblyName?.Name ?? found, name.FullName)
        : default;

    // Structs are written as classes: the compiler checks the type itself.
    private bool TryWrite(TypeName name, string? assembly, BlobBuilder to)
    {
        var encoder = new SignatureTypeEncoder(to);
        if (name.IsSZArray)
        {
            encoder.SZArray();
            return TryWrite(name.GetElementType(), assembly, to);
        }

        var definition = name.IsConstructedGenericType ? name.GetGenericTypeDefinition() : name;
        if (!definition.IsSimple || Simple(definition, assembly) is not { IsNil: false } type)
        {
            return false;
        }

        var arguments = name.GetGenericArguments();
        if (arguments.IsEmpty)
        {
            encoder.Type(type, isValueType: false);
        }
        else
        {
            encoder.GenericInstantiation(type, arguments.Length, isValueType: false);
        }

        return arguments.All(argument => TryWrite(argument, assembly: null, to));
    }

    private EntityHandle Named(string assembly, string name)
    {
        if (_types.TryGetValue((assembly, name), out var known))
        {
            return known;
        }

        var (plus, dot) = (name.LastIndexOf('+'), name.LastIndexOf('.'));
        return _types[(assembly, name)] = plus >= 0
            ? metadata.AddTypeReference(Named(assembly, name[..plus]), default, metadata.GetOrAddString(name[(plus + 1)..]))
            : metadata.AddTypeReference(Assembly(assembly), metadata.GetOrAddString(name[..Math.Max(dot, 0)]), metadata.GetOrAddString(name[(dot + 1)..]));
    }

    private AssemblyReferenceHandle Assembly(string name) => _assemblies.TryGetValue(name, out var known)
        ? known
        : _assemblies[name] = metadata.AddAssemblyReference(metadata.GetOrAddString(name), new Version(0, 0, 0, 0), default, default, default, default);

    private void CopyMethod(MetadataReader assembly, ref BlobReader from, BlobBuilder to)
    {
        var header = from.ReadSignatureHeader();
        to.WriteByte(header.RawValue);
        if (header.IsGeneric)
        {
            CopyNumber(ref from, to);
        }

        // The return type comes before the parameters.
        CopyTypes(CopyNumber(ref from, to) + 1, assembly, ref from, to);
    }

    private void CopyTypes(int count, MetadataReader assembly, ref BlobReader from, BlobBuilder to)
    {
        for (var i = 0; i < count; i++)
        {
            var code = from.ReadByte();
            to.WriteByte(code);
            switch ((SignatureTypeCode)code)
            {
                case (SignatureTypeCode)SignatureTypeKind.Class or (SignatureTypeCode)SignatureTypeKind.ValueType:
                    CopyHandle(assembly, ref from, to);
                    break;
                case SignatureTypeCode.RequiredModifier or SignatureTypeCode.OptionalModifier:
                    CopyHandle(assembly, ref from, to);
                    CopyTypes(1, assembly, ref from, to);
                    break;
                case SignatureTypeCode.Pointer or SignatureTypeCode.ByReference or SignatureTypeCode.SZArray:
                    CopyTypes(1, assembly, ref from, to);
                    break;
                case SignatureTypeCode.GenericTypeParameter or SignatureTypeCode.GenericMethodParameter:
                    CopyNumber(ref from, to);
                    break;
                case SignatureTypeCode.GenericTypeInstance:
                    CopyTypes(1, assembly, ref from, to);
                    CopyTypes(CopyNumber(ref from, to), assembly, ref from, to);
                    break;
                case SignatureTypeCode.FunctionPointer:
                    CopyMethod(assembly, ref from, to);
                    break;
                case SignatureTypeCode.Array:
                    throw new NotSupportedException("A busy method takes or gives an array of several dimensions. Its signature cannot be copied yet.");
            }
        }
    }

    private void CopyHandle(MetadataReader assembly, ref BlobReader from, BlobBuilder to)
    {
        var handle = from.ReadTypeHandle();
        var (home, name) = handle.Kind == HandleKind.TypeDefinition
            ? (ProgramTypes.NameOf(assembly), ProgramTypes.NameOf(assembly, (TypeDefinitionHandle)handle))
            : Resolve((TypeReferenceHandle)handle);
        to.WriteCompressedInteger(CodedIndex.TypeDefOrRefOrSpec(Named(home, name)));

        (string Assembly, string Name) Resolve(TypeReferenceHandle reference)
        {
            var type = assembly.GetTypeReference(reference);
            if (type.ResolutionScope.Kind == HandleKind.TypeReference)
            {
                var outer = Resolve((TypeReferenceHandle)type.ResolutionScope);
                return (outer.Assembly, $"{outer.Name}+{assembly.GetString(type.Name)}");
            }

            return (assembly.GetString(assembly.GetAssemblyReference((AssemblyReferenceHandle)type.ResolutionScope).Name),
                ProgramTypes.NameOf(assembly, type.Namespace, type.Name));
        }
    }
}
