using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using Granary.Grains.KeyRanges;
using Granary.Mvcc.Auth;

namespace Granary.Api.Calls;

/// <summary>
/// One call, independent of its transport: the caller's credentials, the deadline and cancellation, and the trace. Each adapter (gRPC, JSON, WebSocket,
/// in-cluster) has a subclass. The pipeline and the services know nothing else about a call.
/// </summary>
/// <param name="method">The method's path, such as <c>/etcdserverpb.KV/Put</c>.</param>
internal abstract class CallContext(string method)
{
    /// <summary>The metadata key with which a client asks for an error if there is no leader, and no failover in progress.</summary>
    public const string RequireLeaderKey = "hasleader";

    /// <summary>The metadata key of the auth token. <c>authorization</c> is accepted too.</summary>
    public const string TokenKey = "token";

    /// <summary>The metadata key under which etcd's Go client sends its version.</summary>
    public const string ClientVersionKey = "client-api-version";

    /// <summary>The metadata keys of the W3C trace context.</summary>
    public const string TraceParentKey = "traceparent";

    /// <inheritdoc cref="TraceParentKey"/>
    public const string TraceStateKey = "tracestate";

    private const string BearerPrefix = "Bearer ";

    public string Method => method;

    /// <summary>Canceled when the caller's deadline passes or the caller cancels or disconnects.</summary>
    public abstract CancellationToken CancellationToken { get; }

    /// <summary>Adds the server's request timeout to <see cref="CancellationToken"/>. The pipeline sets it before a service runs.</summary>
    public RequestDeadline Deadline { get; set; } = null!;

    /// <summary>Whether the caller's deadline has passed. It distinguishes the causes of a cancellation.</summary>
    public abstract bool IsPastDeadline { get; }

    /// <summary>The time until the caller's deadline; null if it has none, or the adapter does not know it.</summary>
    public virtual TimeSpan? TimeLeft => null;

    /// <summary>Whether the transport has already told the caller that the deadline was exceeded, whatever the service returns.</summary>
    public virtual bool HasTimedOut => false;

    /// <summary>The call's span; null if tracing is disabled.</summary>
    public Activity? Trace { get; set; } = Activity.Current;

    /// <summary>The caller's address; null if the call did not arrive over TCP.</summary>
    public abstract IPEndPoint? RemoteEndPoint { get; }

    /// <summary>The origin of the call, in gRPC's notation.</summary>
    public virtual string Peer => PeerOf(RemoteEndPoint);

    /// <summary>The caller, if the adapter vouches for it. Such a call needs no token.</summary>
    public virtual Caller? TrustedCaller => null;

    /// <summary>The user that the connection's verified certificate names, or null.</summary>
    public virtual string? CertificateUser => null;

    /// <summary>Ends the long-running calls of a relayed connection, which can close while its store continues; otherwise null.</summary>
    public virtual LongRunningCalls? ConnectionCalls => null;

    /// <summary>Ends the long-running calls of an embedding application, after those of other clients; null for those.</summary>
    public virtual LongRunningCalls? ApplicationCalls => null;

    /// <summary>The auth token, or null.</summary>
    public string? Token
    {
        get
        {
            var given = Metadata(TokenKey) ?? Metadata("authorization");
            return given?.StartsWith(BearerPrefix, StringComparison.Ordinal) is true ? given[BearerPrefix.Length..] : given;
        }
    }

    /// <summary>Set by the pipeline if the call has an identity provider's token, or is a login with one.</summary>
    public TokenVerdict? ExternalToken { get; set; }

    public bool RequiresLeader => Metadata(RequireLeaderKey) == "true";

    public string? ClientVersion => Metadata(ClientVersionKey);

    /// <summary>The memory reserved for the response, if the service expects that it may be large.</summary>
    public ResponseReservation? Reservation { get; private set; }

    /// <summary>Writes an address in gRPC's notation.</summary>
    public static string PeerOf(IPEndPoint? remote) => remote switch
    {
        null => "unknown",
        { AddressFamily: AddressFamily.InterNetwork } => $"ipv4:{remote}",
        _ => $"ipv6:{remote}",
    };

    /// <summary>Returns the first value of a metadata key, or null.</summary>
    public abstract string? Metadata(string key);

    /// <summary>Adds metadata to the end of the response. A transport without trailers drops it.</summary>
    public virtual void AddTrailer(string key, string value)
    {
    }

    /// <summary>Disposes of an object once the caller has received the response or has disconnected.</summary>
    public abstract void HoldUntilEnd(IDisposable held);

    /// <summary>Creates the reservation for a response that may be large. The pipeline releases it.</summary>
    /// <param name="budget">The budget to reserve from.</param>
    /// <param name="isPlainRange">Whether the response is a range whose key-values can be encoded as they are read.</param>
    public ResponseReservation Reserve(ResponseBudget budget, bool isPlainRange = false) => Reservation = NewReservation(budget, isPlainRange);

    /// <summary>Creates a reservation that accounts for the copies that this transport makes of a response.</summary>
    protected virtual ResponseReservation NewReservation(ResponseBudget budget, bool isPlainRange) => new(budget);
}
