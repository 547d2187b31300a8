namespace Granary.Hosting.NamedStores.Routing;

/// <summary>A connection feature with the named store that its port or its TLS server name has selected.</summary>
internal sealed record SelectedStore(string Name, bool IsByPort);
