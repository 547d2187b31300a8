using System.Text.Json;
using Google.Protobuf;
using Granary.Mvcc.Errors;
using Grpc.Core;

namespace Granary.Api.Audit;

/// <summary>One call in the audit log.</summary>
/// <param name="Method">Service and method.</param>
/// <param name="User">The user, or null if anonymous. For a login, the user that it names.</param>
/// <param name="Peer">Where the call came from.</param>
/// <param name="Request">The request. Its key ranges are logged, but never its values.</param>
/// <param name="Error">The error, or null if the call succeeded.</param>
/// <param name="Trace">The trace id, or null.</param>
internal readonly record struct AuditEntry(string Method, string? User, string Peer, IMessage? Request, EtcdError? Error, string? Trace)
{
    /// <summary>The named store that served the call; null for the default store.</summary>
    public string? Store { get; init; }

    public void WriteTo(Utf8JsonWriter json, DateTimeOffset time)
    {
        json.WriteStartObject();
        json.WriteString("time", time.UtcDateTime);
        json.WriteString("method", Method);
        if (Store is not null)
        {
            json.WriteString("store", Store);
        }

        if (User is not null)
        {
            json.WriteString("user", User);
        }

        json.WriteString("peer", Peer);
        json.WriteString("result", (Error?.Code ?? StatusCode.OK).ToString());
        if (Error is not null)
        {
            json.WriteString("error", Error.Text);
        }

        if (Trace is not null)
        {
            json.WriteString("trace", Trace);
        }

        if (Request is not null)
        {
            AuditedRequest.Write(json, Request);
        }

        json.WriteEndObject();
    }
}
