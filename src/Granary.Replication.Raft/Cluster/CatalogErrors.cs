using Google.Protobuf;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Keys;
using Grpc.Core;

namespace Granary.Replication.Raft.Cluster;

/// <summary>The errors of requests that change the catalog.</summary>
internal static class CatalogErrors
{
    public const string Prefix = "granary: ";

    public static EtcdException Invalid(string text) => Of(StatusCode.InvalidArgument, text);

    public static EtcdException NotFound(string text) => Of(StatusCode.NotFound, text);

    public static EtcdException Taken(string text) => Of(StatusCode.AlreadyExists, text);

    public static EtcdException Refused(string text) => Of(StatusCode.FailedPrecondition, text);

    public static EtcdException NoStore(string name) => NotFound($"there is no store {Quoted(name)}: `granary store list` shows all");

    /// <summary>Quotes a client's text, which may be long or contain control characters.</summary>
    public static string Quoted(string text) => KeyText.Quoted(ByteString.CopyFromUtf8(text.Length > 80 ? text[..80] + "..." : text));

    private static EtcdException Of(StatusCode code, string text) => new(new EtcdError(code, Prefix + text));
}
