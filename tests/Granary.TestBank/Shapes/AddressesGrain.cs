using System.Net;
using Granary.TestBank.Payments;
using Orleans.Providers.Streams.Common;
using Orleans.Streams;

namespace Granary.TestBank.Shapes;

/// <summary>Grain references, and Orleans' IDs and addresses.</summary>
internal sealed class AddressesGrain : ShapeGrain<Addresses>
{
    protected override Addresses Sample() => new()
    {
        Account = GrainFactory.GetGrain<IAccountGrain>("ann"),
        Books = [GrainFactory.GetGrain<IAuditGrain>("eu/bob"), GrainFactory.GetGrain<IReceiptsGrain>("cy")],
        ByName = new() { ["dan"] = GrainFactory.GetGrain<IAccountGrain>("dan") },
        Grain = GrainId.Create("account", "ann"),
        Stream = StreamId.Create(Payment.Namespace, "ann"),
        Silo = SiloAddress.New(IPAddress.Parse("192.0.2.1"), 11111, 7),
        Address = IPAddress.Parse("2001:db8::1"),
        Endpoint = new(IPAddress.Parse("192.0.2.1"), 2379),
        Token = new EventSequenceTokenV2(12, 3),
        Absent = null,
    };
}

[GenerateSerializer]
internal sealed class Addresses
{
    [Id(0)]
    public IAccountGrain? Account { get; set; }

    [Id(1)]
    public List<IBookGrain>? Books { get; set; }

    [Id(2)]
    public Dictionary<string, IAccountGrain>? ByName { get; set; }

    [Id(3)]
    public GrainId Grain { get; set; }

    [Id(4)]
    public StreamId Stream { get; set; }

    [Id(5)]
    public SiloAddress? Silo { get; set; }

    [Id(6)]
    public IPAddress? Address { get; set; }

    [Id(7)]
    public IPEndPoint? Endpoint { get; set; }

    [Id(8)]
    public StreamSequenceToken? Token { get; set; }

    [Id(9)]
    public IAccountGrain? Absent { get; set; }
}
