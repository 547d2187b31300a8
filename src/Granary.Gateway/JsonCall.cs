using Granary.Grains.KeyRanges;

namespace Granary.Gateway;

/// <summary>
/// The context of a JSON call. Its metadata comes from the headers that start with <c>Grpc-Metadata-</c>, from <c>Authorization</c> and from the trace context.
/// As in etcd, a client certificate does not identify its caller.
/// </summary>
internal sealed class JsonCall : HttpCall, IDisposable
{
    private const string MetadataPrefix = "Grpc-Metadata-";
    private const string Authorization = "authorization";

    // The key-values, and the JSON, which is estimated at twice their size.
    private const int ResponseCopies = 3;

    private readonly string? _token;
    private readonly CancellationToken _aborted;
    private readonly CancellationTokenSource _ended;

    /// <param name="method">The method's path.</param>
    /// <param name="http">The request.</param>
    /// <param name="token">An auth token that replaces the one in the headers, or null.</param>
    /// <param name="timeout">The time until the deadline; zero for none.</param>
    /// <param name="aborted">Canceled when the client disconnects.</param>
    public JsonCall(string method, HttpContext http, string? token, TimeSpan timeout, CancellationToken aborted)
        : base(method, http)
    {
        (_token, _aborted) = (token, aborted);
        _ended = CancellationTokenSource.CreateLinkedTokenSource(aborted);
        CancellationToken = _ended.Token;
        if (timeout > TimeSpan.Zero && timeout <= GrpcTimeout.MaxTimeout)
        {
            _ended.CancelAfter(timeout);
        }
    }

    public override CancellationToken CancellationToken { get; }

    public override bool IsPastDeadline => CancellationToken.IsCancellationRequested && !_aborted.IsCancellationRequested;

    /// <summary>The token of the Authorization header, if its scheme is Bearer. In HTTP the name of a scheme is case-insensitive.</summary>
    public static string? BearerToken(HttpRequest request) =>
        request.Headers.Authorization is [{ } header, ..] && header.Split(' ', 2, StringSplitOptions.TrimEntries) is [var scheme, var token]
        && scheme.Equals("Bearer", StringComparison.OrdinalIgnoreCase) ? token : null;

    public override string? Metadata(string key) =>
        key == TokenKey && _token is not null ? _token : Header(MetadataPrefix + key) ?? PlainHeader(key);

    public void Dispose() => _ended.Dispose();

    protected override ResponseReservation NewReservation(ResponseBudget budget, bool isPlainRange) => new(budget, ResponseCopies);

    private string? PlainHeader(string key) => key switch
    {
        Authorization => BearerToken(Http.Request) ?? Header(key),
        TraceParentKey or TraceStateKey => Header(key),
        _ => null,
    };
}
