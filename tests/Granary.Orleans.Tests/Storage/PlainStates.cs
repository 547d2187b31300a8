namespace Granary.Orleans.Tests.Storage;

/// <summary>Types that Orleans has no serializer for, and does not allow.</summary>
internal static class PlainStates
{
    internal sealed class Plain
    {
        public IList<Guest>? Guests { get; set; }

        public Dictionary<int, Guest[]> Rooms { get; } = [];

        public Spot? Place { get; set; }

        public object? Anything { get; set; }

        // The text names the type of this iterator, which the reader never creates.
        public IEnumerable<string> Names => Rooms.Values.SelectMany(static guests => guests).Select(static guest => guest.Name);
    }

    internal sealed record Guest(string Name);

    internal readonly record struct Spot(int X);

    internal sealed class Stranger;
}
