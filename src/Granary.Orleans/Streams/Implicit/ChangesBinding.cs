using System.Reflection;
using System.Text;
using Google.Protobuf;
using Granary.Client;
using Granary.Streams;
using Granary.Streams.Registry;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans;
using Orleans.Configuration;
using Orleans.Runtime;

namespace Granary.Orleans.Streams.Implicit;

/// <summary>The subscription of an <see cref="ImplicitGranarySubscriptionAttribute"/>. A grain has a key, and the keys below it.</summary>
internal sealed record ChangesBinding(GrainType Type, ByteString Prefix, GrainKeyKind KeyKind, IServiceProvider Services)
    : ImplicitBinding(Type, "granary-changes-under:" + Prefix.ToStringUtf8(), Prefix, IsPerKey: false, KeyKind)
{
    // A grain directory stores the key escaped, at up to nine bytes per character, and more than once in a request of 1.5 MiB.
    private const int MaxGrainKeyLength = 32 << 10;

    public override bool IsOfStreams => false;

    public override string EarlierCheckpoint
    {
        get
        {
            var serviceId = Services.GetRequiredService<IOptions<ClusterOptions>>().Value.ServiceId;
            string[] parts = ["orleans", serviceId, "subscriptions", $"{Type}", Prefix.ToStringUtf8()];
            return string.Join('/', parts.Select(Uri.EscapeDataString));
        }
    }

    /// <summary>Returns the bindings that a grain class declares.</summary>
    /// <exception cref="InvalidOperationException">The class cannot receive changes.</exception>
    public static IEnumerable<ImplicitBinding> Of(Type grainClass, GrainType type, IServiceProvider services)
    {
        foreach (var attribute in grainClass.GetCustomAttributes<ImplicitGranarySubscriptionAttribute>(inherit: false))
        {
            if (!grainClass.IsAssignableTo(typeof(IGranarySubscriber)))
            {
                throw new InvalidOperationException(
                    $"{grainClass} has {nameof(ImplicitGranarySubscriptionAttribute)} and must implement {nameof(IGranarySubscriber)}.");
            }

            StorageOverlapWarning.Check(services, type, attribute.Prefix);
            yield return new ChangesBinding(type, ByteString.CopyFromUtf8(attribute.Prefix), KeyKindOf(grainClass), services);
        }
    }

    public override ReadOnlySpan<byte> NameOf(ReadOnlySpan<byte> key) => key[Prefix.Length..].Contains((byte)'/')
        ? base.NameOf(key)
        : key[Prefix.Length..];

    public override GrainId? GrainOf(ReadOnlySpan<byte> name)
    {
        if (KeyKind != GrainKeyKind.String)
        {
            return base.GrainOf(name);
        }

        var text = Encoding.UTF8.GetString(name);
        return string.IsNullOrWhiteSpace(text) || text.Length > MaxGrainKeyLength ? null : GrainId.Create(Type, text);
    }

    // No range has only the grain's keys. The adapter drops those of the grains with a longer name.
    public override StreamId StreamOf(ReadOnlySpan<byte> name) => CommitStream.OfPrefix([.. Prefix.Span, .. name]);

    public override ISubscriberAdapter CreateAdapter(GrainId grain, ByteString name) => new ChangesAdapter(
        Services.GetRequiredService<IGrainFactory>(), grain, Services.GetRequiredService<IGranaryClient>(), [.. Prefix.Span, .. name.Span]);

    // Every subscriber is also an IGrainWithStringKey, through IGranarySubscriber.
    private static GrainKeyKind KeyKindOf(Type grainClass) =>
        grainClass.IsAssignableTo(typeof(IGrainWithGuidKey)) ? GrainKeyKind.Guid
        : grainClass.IsAssignableTo(typeof(IGrainWithIntegerKey)) ? GrainKeyKind.Integer
        : GrainKeyKind.String;
}
