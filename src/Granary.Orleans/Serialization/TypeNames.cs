using System.Collections.Concurrent;
using System.IO.Hashing;
using System.Text.Json;
using System.Text.RegularExpressions;
using Granary.Orleans.Serialization.JsonNet;
using Granary.Streams.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Serialization;
using Orleans.Serialization.TypeSystem;

namespace Granary.Orleans.Serialization;

/// <summary>Converts between types and their names in a text, and knows the application's rules for them.</summary>
internal sealed partial class TypeNames(JsonNetSettings settings, IServiceProvider services)
{
    private readonly ConcurrentDictionary<Type, string> _names = new();
    private readonly ConcurrentDictionary<string, Type> _types = new();

    // Each state starts with a name, and an application has few. One may take the place of another.
    private readonly ReadName?[] _read = new ReadName?[64];

    private volatile Dictionary<Type, string> _stored = [];
    private volatile Dictionary<string, Type[]> _successors = [];

    /// <summary>An application's own binder decides alone which types are allowed.</summary>
    public bool HasOwnBinder => settings.HasOwnBinder;

    /// <summary>Returns the name under which a type is stored, which is the first that it has had.</summary>
    public string Of(Type type) => _stored.GetValueOrDefault(type) ?? CurrentNameOf(type);

    public string CurrentNameOf(Type type) =>
        _names.GetOrAdd(type, static (type, all) => AssemblyDetails().Replace(all.NameOf(type), ""), settings);

    public bool IsRenamed(Type type) => _stored.ContainsKey(type);

    /// <summary>Sets the names that types have had. It runs before the first read.</summary>
    /// <param name="stored">The name to write, for each type whose current one differs.</param>
    /// <param name="former">All names to read for it.</param>
    public void UseStoredNames(Dictionary<Type, string> stored, IEnumerable<(string Name, Type Type)> former)
    {
        _stored = stored;
        _successors = former.GroupBy(static one => one.Name, static one => one.Type)
            .ToDictionary(static types => types.Key, static types => types.ToArray());
    }

    /// <summary>Reads the value of <c>$type</c>.</summary>
    public Header Read(ref Utf8JsonReader json)
    {
        var text = json.ValueSpan;
        ref var recent = ref _read[XxHash3.HashToUInt64(text) % (ulong)_read.Length];
        if (recent is { } known && json.TokenType == JsonTokenType.String && text.SequenceEqual(known.Text))
        {
            return known.Header;
        }

        return json.GetString() is { } name ? (recent = new ReadName(text.ToArray(), Header.Of(name))).Header : default;
    }

    /// <summary>Returns the type that a name means in a member of a type, or null. It may not fit, or not be allowed.</summary>
    public Type? Find(string name, Type declared)
    {
        if (_successors.Count == 0 || _successors.GetValueOrDefault(AssemblyDetails().Replace(name, "")) is not { } successors)
        {
            return Find(name);
        }

        var named = Find(name);
        if (named?.IsAssignableTo(declared) == true)
        {
            return named;
        }

        return successors.Contains(declared) ? declared : Array.Find(successors, declared.IsAssignableFrom) ?? named;
    }

    /// <summary>Returns null if the name is unknown. The type may not be allowed.</summary>
    public Type? Find(string name)
    {
        if (_types.TryGetValue(name, out var known))
        {
            return known;
        }

        var type = settings.Bind(name) ?? Resolve(name);
        return type is null ? null : _types.GetOrAdd(name, type);
    }

    public bool IsAllowedByOrleans(Type type) =>
        settings.Bind(HasOwnBinder ? CurrentNameOf(type) : RuntimeTypeNameFormatter.Format(type)) == type;

    public bool IsForbidden(Type type)
    {
        var assembly = type.Assembly.GetName().Name!;
        return services.GetServices<ITypeFilter>().Any(filter => filter.IsTypeAllowed(type) == false)
            || services.GetServices<ITypeNameFilter>().Any(filter => filter.IsTypeNameAllowed(type.FullName!, assembly) == false)
            || type.GenericTypeArguments.Any(IsForbidden)
            || (type.IsArray && IsForbidden(type.GetElementType()!));
    }

    [GeneratedRegex(@", (?:Version|Culture|PublicKeyToken)=[^,\]]*")]
    private static partial Regex AssemblyDetails();

    private Type? Resolve(string name)
    {
        try
        {
            var resolver = services.GetRequiredService<TypeResolver>();
            return !HasOwnBinder && resolver.TryResolveType(RenamedAssemblyBinder.Rename(name), out var type) ? type : null;
        }
        catch (Exception failure) when (failure is TypeLoadException or ArgumentException or IOException)
        {
            return null;
        }
    }

    private sealed record ReadName(byte[] Text, Header Header);
}
