using System.Text.Json.Nodes;

namespace Granary.Application.Tests.Support;

internal interface IBillGrain : IGrainWithIntegerKey
{
    Task Issue(DateTimeOffset time, long cents, int notes = 0);

    Task Clear();
}

/// <summary>Has a state with each kind of marker.</summary>
internal sealed class BillGrain : Grain<BillGrain.Bill>, IBillGrain
{
    public enum Phase
    {
        Open,
        Paid,
    }

    [Flags]
    public enum Channels
    {
        Mail = 1,
        Print = 2,
    }

    public Task Issue(DateTimeOffset time, long cents, int notes = 0)
    {
        var line = new Line("tea", Phase.Paid);
        State = new Bill { IssuedAt = time, Cents = cents, Notes = new('n', notes), Lines = [line, line], Payment = new Card("visa") };
        State.Self = notes > 0 ? State : null;
        return WriteStateAsync();
    }

    public Task Clear() => ClearStateAsync();

    internal sealed class Bill
    {
        public DateTimeOffset IssuedAt { get; set; }

        public long Cents { get; set; }

        public Phase Status { get; set; } = Phase.Paid;

        public Channels? SentBy { get; set; } = Channels.Mail | Channels.Print;

        public List<Line> Lines { get; set; } = [];

        public Dictionary<string, Phase> Steps { get; set; } = new(StringComparer.OrdinalIgnoreCase) { ["first"] = Phase.Open };

        public Payment? Payment { get; set; }

        public Bill? Self { get; set; }

        public string Notes { get; set; } = "";

        public JsonNode? Schema { get; set; } = JsonNode.Parse("""{"$ref":"1","$type":"t"}""");

        public Dictionary<string, string> Labels { get; set; } = new() { ["$id"] = "cut\ud83d" };
    }

    internal sealed record Line(string Product, Phase Status);

    [GenerateSerializer]
    internal abstract record Payment;

    [GenerateSerializer]
    internal sealed record Card([property: Id(0)] string Brand) : Payment;
}
