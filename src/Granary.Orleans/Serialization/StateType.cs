using System.Collections.Concurrent;
using Granary.Orleans.Serialization.JsonNet;
using Granary.Orleans.Serialization.Values;

namespace Granary.Orleans.Serialization;

/// <summary>One type of state: the types that it declares, what cannot be stored, and which other types its text may name.</summary>
internal sealed class StateType
{
    // A generic class can declare ever deeper constructions of itself.
    public const int MaxGenericDepth = 8;

    private readonly ConcurrentDictionary<(Type Actual, Type Declared), bool> _allowed = new();
    private readonly Dictionary<Type, TypeCodec> _declared = [];

    public StateType(Type type, TypeCodecs codecs, TypeNames names, StateUpgrade[] upgrades)
    {
        Upgrades = upgrades;
        Codecs = codecs;
        Names = names;
        Root = codecs.Of(type);
        Problems = [.. Visit(isRequiredOnly: true), .. ProblemsOfUpgrades()];
        RootAnnotations = Header.Annotation(Header.Format, "2") + (Version == 0 ? "" : Header.Annotation(Header.Upgrades, $"{Version}"));
        Visit(isRequiredOnly: false);
    }

    public Type Type => Root.Type;

    public TypeCodec Root { get; }

    /// <summary>False if a converter or the application's resolver decides what the text has.</summary>
    public bool IsOfFields => Root is not ConvertedCodec;

    /// <summary>The application's functions, in the order of their versions.</summary>
    public StateUpgrade[] Upgrades { get; }

    public int Version => Upgrades.Length;

    public string RootAnnotations { get; }

    public TypeCodecs Codecs { get; }

    public TypeNames Names { get; }

    /// <summary>The descriptions of the state's type, and of all that its members declare.</summary>
    public IReadOnlyCollection<TypeCodec> Declared => _declared.Values;

    /// <summary>The members that cannot be stored, each with its remedy.</summary>
    public IReadOnlyList<string> Problems { get; }

    /// <summary>Whether the text may name a type for a member of another. A type that only the text names is never created.</summary>
    public bool Allows(Type actual, Type declared) =>
        _allowed.GetOrAdd((actual, declared), static (types, self) => self.Decide(types.Actual, types.Declared), this);

    public static int GenericDepthOf(Type type)
    {
        Type[] inner = type.HasElementType ? [type.GetElementType()!] : type.GenericTypeArguments;
        return 1 + inner.Select(GenericDepthOf).DefaultIfEmpty().Max();
    }

    private IEnumerable<string> ProblemsOfUpgrades()
    {
        var name = TypeOrigin.ShortName(Type);
        var versions = Upgrades.Select(static one => one.Version);
        if (!versions.SequenceEqual(Enumerable.Range(1, Version)))
        {
            yield return $"{name} has upgrades to the versions {string.Join(", ", versions)}. Declare each version from 1 on exactly once.";
        }

        if (Version > 0 && ((Root as NullableCodec)?.Underlying ?? Root) is ConvertedCodec or RawJsonCodec)
        {
            yield return $"{name} cannot have an upgrade, because its text has no place for a version. Let its converter read both forms.";
        }
    }

    private bool Decide(Type actual, Type declared)
    {
        if (Names.IsAllowedByOrleans(actual))
        {
            return true;
        }

        return !Names.HasOwnBinder && !Names.IsForbidden(actual) && IsDeclared(actual, declared);
    }

    private bool IsDeclared(Type actual, Type declared)
    {
        var isSubtype = declared.IsAssignableFrom(actual) && !TypeOrigin.IsFramework(declared);
        if (actual == declared || isSubtype || _declared.ContainsKey(actual))
        {
            return true;
        }

        // A member of an interface type may have any collection of .NET with the declared items.
        Type[] items = actual.IsArray ? [actual.GetElementType()!] : actual.GenericTypeArguments;
        Type[] declaredItems = declared.IsArray ? [declared.GetElementType()!] : [typeof(object), .. declared.GenericTypeArguments];
        var isGenericOfOrleans = actual.IsConstructedGenericType && Names.IsAllowedByOrleans(actual.GetGenericTypeDefinition());
        var isKnown = actual.IsArray || isGenericOfOrleans || Codecs.IsBuiltIn(actual);
        return isKnown && items.All(item => declaredItems.Any(one => Allows(item, one)));
    }

    private List<string> Visit(bool isRequiredOnly)
    {
        List<string> problems = [];
        HashSet<Type> visited = [Root.Type];
        Queue<(TypeCodec Codec, string Path)> waiting = new([(Root, TypeOrigin.ShortName(Root.Type))]);
        while (waiting.TryDequeue(out var next))
        {
            _declared.TryAdd(next.Codec.Type, next.Codec);
            foreach (var part in next.Codec.Parts.Where(part => part.IsRequired || !isRequiredOnly))
            {
                var path = part.Member is { IsOfApplication: true } member ? member.Label : next.Path;
                if ((part.Member?.Problem ?? part.Codec.Problem) is { } problem)
                {
                    problems.Add($"{path} cannot be stored: {problem}");
                }
                else if (GenericDepthOf(part.Codec.Type) <= MaxGenericDepth && visited.Add(part.Codec.Type))
                {
                    waiting.Enqueue((part.Codec, path));
                }
            }
        }

        return Root.Problem is { } own ? [$"{TypeOrigin.ShortName(Root.Type)} cannot be stored: {own}"] : [.. problems.Distinct()];
    }
}
