using System.Reflection;
using System.Runtime.CompilerServices;
using Granary.Orleans.Serialization;
using Orleans;
using Orleans.Runtime;

namespace Granary.Orleans.Models;

/// <summary>Finds the application's classes that a member of a type is likely to hold.</summary>
internal sealed class Subtypes
{
    private static readonly ConditionalWeakTable<Assembly, ILookup<Type, Type>> ByBase = [];

    // Those for which Orleans has generated code.
    private readonly Assembly[] _parts = Array.FindAll(AppDomain.CurrentDomain.GetAssemblies(), static assembly =>
        assembly.IsDefined(typeof(ApplicationPartAttribute)) && !TypeOrigin.IsFramework(assembly));

    public static IEnumerable<Type> BasesOf(Type type)
    {
        List<Type> bases = [.. type.GetInterfaces()];
        for (var level = type.BaseType; level is not null; level = level.BaseType)
        {
            bases.Add(level);
        }

        return bases.Where(static one => !TypeOrigin.IsFramework(one));
    }

    /// <summary>The subclass of a concrete class counts only if it is prepared for serialization.</summary>
    public IEnumerable<Type> Of(Type declared)
    {
        if (declared.IsSealed || TypeOrigin.IsFramework(declared))
        {
            return [];
        }

        var found = _parts.Append(declared.Assembly).Distinct().SelectMany(one => In(one)[declared]);
        return found.Where(one => declared.IsAbstract || one.IsDefined(typeof(GenerateSerializerAttribute)));
    }

    private static Type?[] TypesOf(Assembly assembly)
    {
        try
        {
            return assembly.GetTypes();
        }
        catch (ReflectionTypeLoadException partial)
        {
            return partial.Types;
        }
    }

    private static ILookup<Type, Type> In(Assembly assembly) => ByBase.GetValue(assembly, static assembly => TypesOf(assembly)
        .OfType<Type>()
        .Where(static one => !one.IsAbstract && BasesOf(one).Any() && !one.IsAssignableTo(typeof(IAddressable)))
        .Select(GenericSample.Of)
        .OfType<Type>()
        .SelectMany(BasesOf, static (type, parent) => (Type: type, Base: parent))
        .ToLookup(static one => one.Base, static one => one.Type));
}
