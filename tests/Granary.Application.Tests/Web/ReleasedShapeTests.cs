using Granary.Upgrade.Fixtures;

namespace Granary.Application.Tests.Web;

/// <summary>The states that the default serializer of a release has written keep every value, type and shared reference.</summary>
[Trait(Tier.Name, Tier.Native)]
public sealed class ReleasedShapeTests
{
    public static TheoryData<string, string> Fixtures => ReleasedShop.Named(Fixture.Shapes);

    [Theory]
    [MemberData(nameof(Fixtures))]
    public async Task Each_state_is_read_whole_and_stays_whole_when_it_is_written_again(string release, string name)
    {
        var fixture = new Fixture(release, name);
        var content = fixture.ExpectedContent();
        var shapes = content.Select(FixtureShapes.NameIn).Distinct().ToList();
        await using var bank = new ReleasedBank(fixture);
        await bank.Start();
        Assert.NotEmpty(shapes);
        await Assert.AllAsync(shapes, AssertIsWhole);

        await Task.WhenAll(shapes.Select(shape => bank.Instance.Call("rewrite", shape)));
        await bank.Start();

        await Assert.AllAsync(shapes, AssertIsWhole);

        async Task AssertIsWhole(string shape)
        {
            var expected = content.Where(line => FixtureShapes.NameIn(line) == shape);
            var description = await bank.Instance.Call("describe", shape);
            Assert.Equal(string.Join('\n', expected), description);
        }
    }
}
