namespace Granary.Upgrade.Fixtures;

/// <summary>
/// The data of <see cref="Fixture.Shapes"/>: a state of each shape in the bank, from the default serializer. The content has a line for
/// each value in them, which starts with the name of its shape.
/// </summary>
public static class FixtureShapes
{
    /// <summary>Returns the shape that a line of the content describes.</summary>
    public static string NameIn(string line) => line.Split(' ', '.', '[')[0];

    /// <summary>Starts the bank, fills it and stops it. Returns the content.</summary>
    /// <exception cref="InvalidOperationException">The release itself does not read a sample as it has written it.</exception>
    internal static async Task<string[]> Write(ShopInstance bank, CancellationToken cancellationToken)
    {
        var server = bank.Server;
        await server.StartAgain(cancellationToken);
        var shapes = (await bank.Call("shapes", "all")).Split(' ');
        var written = await CallEach(bank, "fill", shapes);
        await server.Stop(cancellationToken);

        await server.StartAgain(cancellationToken);
        var read = await CallEach(bank, "describe", shapes);
        var chunks = await bank.ReadFolder("orleans/default/storage/Default/pieces");
        await server.Stop(cancellationToken);
        if (!written.SequenceEqual(read))
        {
            var lost = string.Join('\n', written.Except(read));
            var gained = string.Join('\n', read.Except(written));
            throw new InvalidOperationException($"The release has written:\n{lost}\nIt reads:\n{gained}");
        }

        return chunks.Count > 1 ? read : throw new InvalidOperationException("No state is in chunks.");
    }

    private static async Task<string[]> CallEach(ShopInstance bank, string action, string[] shapes)
    {
        var descriptions = await Task.WhenAll(shapes.Select(shape => bank.Call(action, shape)));
        return [.. descriptions.SelectMany(static description => description.Split('\n'))];
    }
}
