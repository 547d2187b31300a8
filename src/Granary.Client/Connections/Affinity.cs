namespace Granary.Client.Connections;

/// <summary>Keeps a sequence of calls at the server that the first one has succeeded at.</summary>
internal sealed class Affinity
{
    public Endpoint? Endpoint { get; set; }
}
