using System.Runtime.Serialization;
using Newtonsoft.Json;
using Newtonsoft.Json.Converters;

namespace Granary.TestBank.Shapes;

/// <summary>Members whose attributes, of Json.NET or of a data contract, choose their stored name or form.</summary>
internal sealed class AnnotatedGrain : ShapeGrain<Annotated>
{
    protected override Annotated Sample() => new() { Renamed = "ann", ByName = Color.Blue, Contract = new() { Renamed = 7 } };
}

[GenerateSerializer]
internal sealed class Annotated
{
    [Id(0), JsonProperty("n")]
    public string? Renamed { get; set; }

    [Id(1), JsonConverter(typeof(StringEnumConverter))]
    public Color ByName { get; set; }

    [Id(2)]
    public Contract? Contract { get; set; }
}

[GenerateSerializer, DataContract]
internal sealed class Contract
{
    [Id(0), DataMember(Name = "r")]
    public int Renamed { get; set; }
}
