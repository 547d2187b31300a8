using Granary.Gateway;
using Granary.Grains.KeyRanges;
using Granary.Security.Tls;
using Microsoft.AspNetCore.Http.Features;

namespace Granary.Hosting.GrpcTransport;

/// <summary>The context of a gRPC call.</summary>
/// <param name="method">The method's path.</param>
/// <param name="http">The request.</param>
/// <param name="deadline">The deadline in UTC; <see cref="DateTime.MaxValue"/> for none.</param>
/// <param name="cancellationToken">Canceled at the deadline, or when the client disconnects.</param>
internal sealed class GrpcCall(string method, HttpContext http, DateTime deadline, CancellationToken cancellationToken) : HttpCall(method, http)
{
    public override CancellationToken CancellationToken => cancellationToken;

    public override bool IsPastDeadline => deadline <= DateTime.UtcNow;

    public override TimeSpan? TimeLeft => deadline == DateTime.MaxValue ? null : deadline - DateTime.UtcNow;

    public override bool HasTimedOut => cancellationToken.IsCancellationRequested && IsPastDeadline;

    public override string? CertificateUser => Http.Features.Get<CertificateUser>()?.Name;

    /// <summary>The buffer of a large response, which must be sent once the response has been written.</summary>
    public BufferedResponseBody? Body { get; private set; }

    public override string? Metadata(string key) => Header(key);

    public override void AddTrailer(string key, string value) => Http.Response.AppendTrailer(key, value);

    /// <summary>Redirects a large response into a buffer. Call it before the response is written.</summary>
    public void BufferIfLarge()
    {
        if (Reservation is { IsTaken: true } reservation)
        {
            var chunks = Http.RequestServices.GetRequiredService<ResponseBudget>().Chunks;
            Body = new BufferedResponseBody(Http.Features.GetRequiredFeature<IHttpResponseBodyFeature>(), reservation, chunks);
            Http.Features.Set<IHttpResponseBodyFeature>(Body);
        }
    }

    protected override ResponseReservation NewReservation(ResponseBudget budget, bool isPlainRange) =>
        isPlainRange ? new(budget, copies: 1) { EncodedKeyValues = new ResponseChunks(budget.Chunks) } : new(budget);
}
