namespace Granary.Gateway;

/// <summary>The feature of a request through which its transport reports that the client has accepted a chunk of a response.</summary>
internal sealed record ProgressFeature(Action Callback)
{
    public static void Report(HttpContext http) => http.Features.Get<ProgressFeature>()?.Callback();
}
