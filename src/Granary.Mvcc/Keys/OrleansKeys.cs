using Google.Protobuf;

namespace Granary.Mvcc.Keys;

/// <summary>The layout of an Orleans application's keys: <c>orleans/ID/FOLDER/</c>. The names in them are escaped.</summary>
/// <remarks>The ID is that of the service, or of the cluster. Each folder's owner names the keys below it.</remarks>
public static class OrleansKeys
{
    public const string Prefix = "orleans/";

    // The state's type, the index's name and the hash of its definition.
    private const int IndexIdSegments = 3;

    public static ByteString Root { get; } = ByteString.CopyFromUtf8(Prefix);

    /// <summary>The key that each restore of an application's store writes, directly after it has raised the revision.</summary>
    public static ByteString Restored { get; } = ByteString.CopyFromUtf8(Of("granary") + "restored");

    public static string Of(string id) => $"{Prefix}{Uri.EscapeDataString(id)}/";

    public static string Membership(string clusterId) => Of(clusterId) + "membership/";

    public static string Directories(string clusterId) => Of(clusterId) + "directory/";

    public static string Storage(string serviceId) => Of(serviceId) + "storage/";

    public static string Reminders(string serviceId) => Of(serviceId) + "reminders/";

    public static string Indexes(string serviceId) => Of(serviceId) + "indexes/";

    public static string Queues(string serviceId) => Of(serviceId) + "queues/";

    public static string Failures(string serviceId) => Of(serviceId) + "failures/";

    public static string DueItems(string serviceId) => Of(serviceId) + "due/items/";

    public static string DueTimes(string serviceId) => Of(serviceId) + "due/times/";

    public static string Subscribers(string serviceId) => Of(serviceId) + "subscribers/";

    public static string Leases(string serviceId) => Of(serviceId) + "leases/";

    public static string Model(string serviceId) => Of(serviceId) + "model/";

    public static string Checks(string serviceId) => Of(serviceId) + "checks/";

    public static string Changes(string serviceId) => Of(serviceId) + "changes/";

    public static string Move(string serviceId) => Of(serviceId) + "move/";

    /// <summary>Whether even an idle application overwrites a key: a heartbeat, a checkpoint, or an index's records or mark.</summary>
    public static bool IsBookkeeping(ReadOnlySpan<byte> key)
    {
        var own = InApplication(key);
        return own.StartsWith("membership/alive/"u8) || own.StartsWith("streams/checkpoints/"u8) || own.SequenceEqual("storage/!indexed"u8)
            || (own.StartsWith("indexes/"u8) && Skip(own, IndexIdSegments).StartsWith("!records/"u8))
            || (own.StartsWith("indexes/"u8) && Skip(own, 1 + IndexIdSegments).StartsWith("builds/"u8));
    }

    /// <summary>Cuts the key of an index's entry or duplicate off before its value. Any other key is returned as it is.</summary>
    public static ByteString WithoutIndexedValue(ByteString key)
    {
        var own = InApplication(key.Span);
        var inIndex = own.StartsWith("indexes/"u8) ? Skip(own, 1 + IndexIdSegments) : [];
        var hasValue = inIndex.StartsWith("entries/"u8) || inIndex.StartsWith("duplicates/"u8);
        return hasValue ? ByteString.CopyFrom(key.Span[..^Skip(inIndex, 1).Length]) : key;
    }

    // What follows the service's or the cluster's ID.
    private static ReadOnlySpan<byte> InApplication(ReadOnlySpan<byte> key) => key.StartsWith(Root.Span) ? Skip(key, 2) : [];

    private static ReadOnlySpan<byte> Skip(ReadOnlySpan<byte> key, int segments)
    {
        for (; segments > 0; segments--)
        {
            key = key.IndexOf((byte)'/') is >= 0 and var slash ? key[(slash + 1)..] : [];
        }

        return key;
    }
}
