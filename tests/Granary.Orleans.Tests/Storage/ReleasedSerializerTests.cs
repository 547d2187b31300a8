using System.Globalization;
using Granary.Orleans.Tests.Storage.Graphs;
using Granary.Orleans.Tests.Transactions;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Serialization.TypeSystem;
using Orleans.Storage;
using static Granary.Orleans.Tests.Storage.AttributedStates;

namespace Granary.Orleans.Tests.Storage;

/// <summary>States pass both ways between this build and the code of the last release that stores properties.</summary>
[Trait(Tier.Name, Tier.Full)]
[Needs(Need.GitHistory)]
public sealed class ReleasedSerializerTests
{
    private static readonly Dictionary<string, Action<Serializers, int>> Checks = new()
    {
        ["generated"] = CheckGenerated,
        ["unreadable"] = CheckUnreadable,
        ["attributes"] = CheckAttributes,
    };

    /// <summary>Runs a check in a process of its own, because no silo starts in one that has two releases.</summary>
    internal static void Run(string check, string library, string seed)
    {
        var silo = StateSerializers.BuildSilo();
        var serializers = new Serializers(silo, StateSerializers.Of(silo), StateSerializers.OfRelease(silo, library));
        Checks[check](serializers, int.Parse(seed, CultureInfo.InvariantCulture));
    }

    [Fact]
    public Task What_the_release_reads_back_itself_passes_both_ways() => Check("generated");

    [Fact]
    public Task What_it_has_written_and_cannot_read_opens() => Check("unreadable");

    [Fact]
    public Task The_attributes_of_Json_NET_apply_in_the_same_way() => Check("attributes");

    private static async Task Check(string check)
    {
        var cancellation = TestContext.Current.CancellationToken;
        var library = await StateSerializers.BuildRelease(cancellation);

        var run = await Tool.End(Tool.Start(EntryPoint.Program, ["with-release", check, library, $"{Seeds.Next()}"]), cancellation);

        Assert.True(run.ExitCode == 0, run.All);
    }

    private static void CheckGenerated(Serializers serializers, int seed)
    {
        var (silo, ours, release) = serializers;
        var states = GeneratedState.All(silo, seed, combinations: 1500, valuesOfEach: 6).ToList();
        var kept = states.FindAll(state => state.Passes(release, release));

        // So the release fails the test of generated states.
        Assert.InRange(kept.Count, states.Count / 10, states.Count * 9 / 10);
        GeneratedState.AssertPass(kept, release, ours);
        GeneratedState.AssertPass(kept, ours, release);

        // The release's indexes find the type of a state in its text if no grain class declares it.
        var contents = release.GetType().Assembly.GetType("Granary.Orleans.Indexes.StateContents", throwOnError: true)!;
        var nameIn = contents.GetMethod("TypeNameIn")!.CreateDelegate<Func<ReadOnlySpan<byte>, string?>>();
        var ofClasses = kept.Where(static state => state.Type.Assembly == typeof(Holders).Assembly);
        Assert.All(ofClasses, state => Assert.Equal(state.Type, TypeIn(state.Write(ours))));

        Type? TypeIn(BinaryData text) => nameIn(text) is { } name ? silo.GetRequiredService<TypeResolver>().ResolveType(name) : null;
    }

    private static void CheckUnreadable(Serializers serializers, int seed)
    {
        var (_, ours, release) = serializers;

        // The release has refused to write a collection expression, and reads the getters that only return a field.
        var states = EarlierTextTests.States().Where(static state => state.Value is not OrdinaryStates.Order).ToList();
        Assert.IsType<OrdinaryStates.Sum>(Assert.Single(states, state => state.Passes(release, release)).Value);
        GeneratedState.AssertPass(states, release, ours);
    }

    private static void CheckAttributes(Serializers serializers, int seed)
    {
        var (_, ours, release) = serializers;
        Assert.Equal(StateAttributeTests.Described, release.Deserialize<Customized>(ours.Serialize(Customized.Filled()))!.Describe());
        Assert.Equal(StateAttributeTests.Described, ours.Deserialize<Customized>(release.Serialize(Customized.Filled()))!.Describe());
    }

    private sealed record Serializers(IServiceProvider Silo, IGrainStorageSerializer Ours, IGrainStorageSerializer Release);
}
