using System.Globalization;
using System.Reflection;
using Granary.Client;
using Orleans;
using Orleans.Metadata;
using Orleans.Runtime;

namespace Granary.Orleans.Streams.Implicit;

/// <summary>The subscription of a grain type to the changes under a prefix.</summary>
/// <param name="Type">The grain type.</param>
/// <param name="Prefix">The key prefix.</param>
/// <param name="KeyKind">The type of the grains' keys.</param>
internal sealed record ImplicitSubscription(GrainType Type, string Prefix, GrainKeyKind KeyKind)
{
    private const char Separator = '/';

    // A grain directory stores the key escaped, at up to nine bytes per character, and more than once in a request of 1.5 MiB.
    private const int MaxGrainKeyLength = 32 << 10;

    // This character occurs in no grain type.
    private const char EndOfType = '|';

    /// <summary>The key of the grain that delivers this subscription.</summary>
    /// <remarks>String keys have no marker, so that silos of all releases address the same grain.</remarks>
    public string Key => (KeyKind == GrainKeyKind.String ? "" : $"{EndOfType}{KeyKind}{EndOfType}") + $"{Type}{EndOfType}{Prefix}";

    public static ImplicitSubscription Parse(string key)
    {
        if (key.Split(EndOfType, 4) is ["", var kind, var type, var prefix])
        {
            return new ImplicitSubscription(GrainType.Create(type), prefix, Enum.Parse<GrainKeyKind>(kind));
        }

        var end = key.IndexOf(EndOfType, StringComparison.Ordinal);
        return new ImplicitSubscription(GrainType.Create(key[..end]), key[(end + 1)..], GrainKeyKind.String);
    }

    /// <summary>Returns the prefix under which a service stores its subscription checkpoints.</summary>
    public static string CheckpointPrefix(string serviceId) => $"orleans/{Uri.EscapeDataString(serviceId)}/subscriptions/";

    /// <summary>Returns the subscriptions that the classes declare by attribute.</summary>
    /// <exception cref="InvalidOperationException">A subscription is invalid.</exception>
    public static IReadOnlyList<ImplicitSubscription> Of(IEnumerable<Type> classes, GrainTypeResolver types, string serviceId)
    {
        var all = new List<ImplicitSubscription>();
        foreach (var one in classes)
        {
            foreach (var asked in one.GetCustomAttributes<ImplicitGranarySubscriptionAttribute>(inherit: false))
            {
                if (!one.IsAssignableTo(typeof(IGranarySubscriber)))
                {
                    throw new InvalidOperationException($"{one} has {nameof(ImplicitGranarySubscriptionAttribute)} and must implement {nameof(IGranarySubscriber)}.");
                }

                var own = CheckpointPrefix(serviceId);
                if (own.StartsWith(asked.Prefix, StringComparison.Ordinal) || asked.Prefix.StartsWith(own, StringComparison.Ordinal))
                {
                    throw new InvalidOperationException(
                        $"{one} subscribes to the prefix '{asked.Prefix}', which overlaps the subscription checkpoints under " +
                        $"'{own}', so each checkpoint would cause another notification. Use a prefix that does not overlap.");
                }

                all.Add(new ImplicitSubscription(types.GetGrainType(one), asked.Prefix, KeyKindOf(one)));
            }
        }

        return all;
    }

    /// <summary>Returns the grain of a name, or null if none can have it. That delivery would block the subscription forever.</summary>
    public GrainId? GrainOf(string name) => KeyKind switch
    {
        GrainKeyKind.Guid when Guid.TryParse(name, out var guid) => GrainId.Create(Type, GrainIdKeyExtensions.CreateGuidKey(guid)),
        GrainKeyKind.Integer when long.TryParse(name, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var number) =>
            GrainId.Create(Type, GrainIdKeyExtensions.CreateIntegerKey(number)),
        GrainKeyKind.String when !string.IsNullOrWhiteSpace(name) && name.Length <= MaxGrainKeyLength => GrainId.Create(Type, name),
        _ => null,
    };

    /// <summary>The part of a store key that names its grain.</summary>
    public string NameOf(Bytes key)
    {
        var rest = key.ToString()[Prefix.Length..];
        var end = rest.IndexOf(Separator, StringComparison.Ordinal);
        return end < 0 ? rest : rest[..end];
    }

    // Every subscriber is also an IGrainWithStringKey, through IGranarySubscriber.
    private static GrainKeyKind KeyKindOf(Type grainClass) =>
        grainClass.IsAssignableTo(typeof(IGrainWithGuidKey)) ? GrainKeyKind.Guid
        : grainClass.IsAssignableTo(typeof(IGrainWithIntegerKey)) ? GrainKeyKind.Integer
        : GrainKeyKind.String;
}
