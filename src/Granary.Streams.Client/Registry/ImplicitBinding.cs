using System.Globalization;
using System.Reflection;
using Google.Protobuf;
using Orleans.Runtime;

namespace Granary.Streams.Registry;

/// <summary>The implicit subscription of a grain type, which maps the keys under a prefix to grains and their streams.</summary>
/// <param name="IsPerKey">Whether each grain subscribes to one key. Otherwise it subscribes to a prefix that ends in a slash.</param>
internal sealed record ImplicitBinding(GrainType Type, string Namespace, ByteString Prefix, bool IsPerKey, GrainKeyKind KeyKind)
{
    // The pattern of Orleans' predicate for one exact namespace starts with this.
    private const string ExactMatch = "namespace:";
    private const byte Separator = (byte)'/';

    /// <summary>Whether the class subscribes to this prefix both by key and by path segment. Each key then goes to one grain.</summary>
    public bool IsPaired { get; init; }

    public required PredecessorSubscription Predecessor { get; init; }

    /// <summary>Returns the bindings that a grain class declares.</summary>
    /// <exception cref="InvalidOperationException">Keys cannot be mapped to grains of the class.</exception>
    public static IEnumerable<ImplicitBinding> Of(Type grainClass, GrainType type, string serviceId)
    {
        foreach (var attribute in grainClass.GetCustomAttributes<ImplicitStreamSubscriptionAttribute>())
        {
            var pattern = attribute.Predicate.PredicatePattern;
            var isPerKey = pattern.StartsWith(ExactMatch + CommitStream.KeysUnder, StringComparison.Ordinal);
            if (!isPerKey && !pattern.StartsWith(ExactMatch + CommitStream.PrefixesUnder, StringComparison.Ordinal))
            {
                continue;
            }

            var name = pattern[ExactMatch.Length..];
            if (grainClass.IsGenericType || attribute.StreamIdMapper is not null || KeyKindOf(grainClass) is not { } kind)
            {
                throw new InvalidOperationException(
                    $"{grainClass} cannot subscribe implicitly to '{name}', because a part of each store key becomes the grain key. "
                    + "Use a non-generic grain with a string, Guid or integer key, and no stream ID mapper.");
            }

            var prefix = name[(isPerKey ? CommitStream.KeysUnder : CommitStream.PrefixesUnder).Length..];
            yield return new ImplicitBinding(type, name, ByteString.CopyFromUtf8(prefix), isPerKey, kind)
            {
                Predecessor = new PredecessorSubscription(serviceId, type, prefix),
            };
        }
    }

    public PartitionId Partition(int index) => new(Type, Namespace, index);

    /// <summary>Returns the part of a store key under the prefix that names a grain. It is empty if there is none.</summary>
    public ReadOnlySpan<byte> NameOf(ReadOnlySpan<byte> key)
    {
        var rest = key[Prefix.Length..];
        if (IsPerKey)
        {
            return IsPaired && rest.Contains(Separator) ? [] : rest;
        }

        return rest[..Math.Max(0, rest.IndexOf(Separator))];
    }

    /// <summary>Returns the grain of a name, or null if the name is not a key of its kind. Several spellings can name one grain.</summary>
    public GrainId? GrainOf(ReadOnlySpan<byte> name) => KeyKind switch
    {
        GrainKeyKind.String when !name.IsEmpty => GrainId.Create(Type, new IdSpan(name.ToArray())),
        GrainKeyKind.Guid when Guid.TryParse(name, out var guid) => GrainId.Create(Type, GrainIdKeyExtensions.CreateGuidKey(guid)),
        GrainKeyKind.Integer when long.TryParse(name, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var number) =>
            GrainId.Create(Type, GrainIdKeyExtensions.CreateIntegerKey(number)),
        _ => null,
    };

    public StreamId StreamOf(ReadOnlySpan<byte> name) => IsPerKey
        ? CommitStream.OfKey([.. Prefix.Span, .. name])
        : CommitStream.OfPrefix([.. Prefix.Span, .. name, Separator]);

    public bool Subscribes(GrainId grain, StreamId stream)
    {
        if (grain.Type != Type || !stream.Key.Span.StartsWith(Prefix.Span))
        {
            return false;
        }

        var name = NameOf(stream.Key.Span);
        return GrainOf(name) == grain && StreamOf(name) == stream;
    }

    // Null for a compound key, and for a class with several kinds of keys.
    private static GrainKeyKind? KeyKindOf(Type grainClass)
    {
        if (Has<IGrainWithGuidCompoundKey>() || Has<IGrainWithIntegerCompoundKey>())
        {
            return null;
        }

        return (Has<IGrainWithStringKey>(), Has<IGrainWithGuidKey>(), Has<IGrainWithIntegerKey>()) switch
        {
            (_, false, false) => GrainKeyKind.String,
            (false, true, false) => GrainKeyKind.Guid,
            (false, false, true) => GrainKeyKind.Integer,
            _ => null,
        };

        bool Has<TKey>() => grainClass.IsAssignableTo(typeof(TKey));
    }
}

internal enum GrainKeyKind
{
    String,
    Guid,
    Integer,
}
