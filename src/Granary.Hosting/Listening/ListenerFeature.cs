namespace Granary.Hosting.Listening;

/// <summary>Describes the listener of a request's connection.</summary>
/// <param name="Purpose">What it serves.</param>
/// <param name="IsSecure">Whether it uses TLS. The request's scheme does not show that, because an HTTP/2 client chooses it.</param>
internal sealed record ListenerFeature(ListenerPurpose Purpose, bool IsSecure);
