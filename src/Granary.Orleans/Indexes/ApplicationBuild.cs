using System.Collections.Concurrent;
using System.Reflection;
using System.Reflection.Emit;

namespace Granary.Orleans.Indexes;

/// <summary>Identifies the compiled code on which a selector may depend, including overrides and the serializer.</summary>
internal static class ApplicationBuild
{
    private static readonly ConcurrentDictionary<Assembly, Assembly[]> References = new();

    /// <summary>Returns a hash that differs for each build of the application, and for each selector in it.</summary>
    public static string IdOf(MethodInfo selector, Type stateType)
    {
        Assembly?[] roots = [Assembly.GetEntryAssembly(), selector.DeclaringType?.Assembly, stateType.Assembly, typeof(object).Assembly];
        HashSet<Assembly> all = [];
        var pending = new Queue<Assembly>(roots.OfType<Assembly>());
        while (pending.TryDequeue(out var assembly))
        {
            if (!assembly.IsDynamic && all.Add(assembly))
            {
                Array.ForEach(References.GetOrAdd(assembly, LoadReferences), pending.Enqueue);
            }
        }

        var modules = all.Select(static assembly => assembly.ManifestModule.ModuleVersionId).Order();
        var token = selector is DynamicMethod ? 0 : selector.MetadataToken;
        return StateIndex.Hash(FormattableString.Invariant($"{token} {string.Join(' ', modules)}"), bytes: 6);
    }

    public static bool IsPlatform(AssemblyName assembly) =>
        assembly.Name!.Split('.')[0] is "System" or "Microsoft" or "Orleans" or "FSharp";

    private static Assembly[] LoadReferences(Assembly assembly)
    {
        List<Assembly> loaded = [];
        foreach (var name in assembly.GetReferencedAssemblies().Where(static name => !IsPlatform(name)))
        {
            try
            {
                loaded.Add(Assembly.Load(name));
            }
            catch (Exception exception) when (exception is IOException or BadImageFormatException)
            {
                // An assembly that is not deployed has no code that could run.
            }
        }

        return [.. loaded];
    }
}
