namespace Granary.Hosting.Lifetime;

/// <summary>The service that lets a server show its command line. That of an application may have secrets under any name.</summary>
internal sealed class OwnCommandLine;
