namespace Granary.Gateway;

/// <summary>The feature of a request whose service takes part in pacing its responses, as <c>IPacedCall</c> describes.</summary>
internal sealed record PacingFeature(Func<int> FlushBytes, Action OnProgress)
{
    public static void ReportProgress(HttpContext http) => http.Features.Get<PacingFeature>()?.OnProgress();
}
