using System.Text.Json;
using Google.Protobuf;
using Granary.Protos.Admin;

namespace Granary.Api.Audit;

/// <summary>Selects what the audit log records of a request that manages named stores. It never records a password.</summary>
internal static class AuditedStoreRequest
{
    public static bool MayWrite(IMessage request) => FieldsOf(request) is not null;

    public static void Write(Utf8JsonWriter json, IMessage request)
    {
        foreach (var (name, value) in FieldsOf(request) ?? [])
        {
            if (value.Length > 0)
            {
                json.WriteString(name, AuditedRequest.Short(value));
            }
        }
    }

    private static (string Name, string Value)[]? FieldsOf(IMessage request) => request switch
    {
        StoreCreateRequest { DryRun: false } create => [("of", create.Name), ClientsOf(create.Settings), TrustOf(create.Settings)],
        StoreSetRequest set => [("of", set.Name), ClientsOf(set.Settings), TrustOf(set.Settings)],
        StoreDeleteRequest delete => [("of", delete.Name), ("action", delete.Purge ? "purge" : "")],
        StoreUndeleteRequest undelete => [("of", undelete.Name)],
        StoreMoveRequest move => [("of", move.Name), ("from", move.From), ("to", move.To)],
        StoreDrainRequest drain => [("member", drain.Member), ("action", drain.Undo ? "undo" : "")],
        StoreRecoverRequest recover =>
            [("of", recover.Name), ("member", recover.Member), ("action", recover.BumpRevision > 0 ? "bump" : "")],
        StoreRebalanceRequest { DryRun: false } or StoreUploadRequest { Offset: 0 } => [],
        _ => null,
    };

    private static (string, string) TrustOf(StoreSettings? settings) =>
        ("action", settings?.Trust is { } trust ? (trust.Certificates.Count > 0 ? "own CAs" : "server's CAs") : "");

    private static (string, string) ClientsOf(StoreSettings? settings) =>
        ("clients", settings?.Clients is { } clients ? string.Join(',', clients.CommonNames.DefaultIfEmpty("*")) : "");
}
