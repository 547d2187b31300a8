using Granary.Orleans.Corrections;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Storage;
using static Granary.Orleans.Tests.Storage.OrdinaryStates;

namespace Granary.Orleans.Tests.Storage;

/// <summary>The console may save an edited text only if the grain gets the edit.</summary>
public sealed class CorrectedTextTests
{
    private static readonly IServiceProvider Silo = StateSerializers.BuildSilo();
    private static readonly IGrainStorageSerializer Ours = StateSerializers.Of(Silo);

    [Fact]
    public void The_computed_members_in_the_text_of_Orleans_are_no_objection()
    {
        var text = Silo.GetRequiredService<IGrainStorageSerializer>().Serialize(new Order { Lines = [new Line("tea", 2m)] }).ToString();

        Assert.Contains("Total", text, StringComparison.Ordinal);
        Assert.Null(ObjectionTo<Order>(text, "tea", "jam"));
        Assert.Matches(@"^Order has no member at Lines\[0\]\.Artikel,", ObjectionTo<Order>(text, "Article", "Artikel"));
    }

    [Fact]
    public void An_edit_of_a_member_that_only_repeats_a_field_is_refused()
    {
        var text = Ours.Serialize(new Graphs.Shapes.Scaled { Age = 40 }).ToString();

        Assert.StartsWith("Scaled computes Age from", ObjectionTo<Graphs.Shapes.Scaled>(text, "40", "50"), StringComparison.Ordinal);
        Assert.Null(ObjectionTo<Graphs.Shapes.Scaled>(text, "40,\"_age\":41", "50,\"_age\":51"));
    }

    private static string? ObjectionTo<T>(string text, string before, string after)
    {
        Assert.Contains(before, text, StringComparison.Ordinal);
        var entered = text.Replace(before, after, StringComparison.Ordinal);
        var rewritten = Ours.Serialize(Ours.Deserialize<T>(new BinaryData(entered)));
        return IgnoredMembers.Objection(Ours, typeof(T), entered, rewritten.ToMemory());
    }
}
