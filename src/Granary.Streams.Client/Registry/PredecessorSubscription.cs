using Orleans.Runtime;

namespace Granary.Streams.Registry;

/// <summary>Where releases up to 0.2.0-alpha.0.1373 have stored the progress of a class with their attribute for the same prefix.</summary>
/// <remarks>
/// That attribute gave both <c>jobs/17</c> and <c>jobs/17/state</c> to grain 17. A pair of bindings names the same grains, and so has the
/// same partitions. These keys are only read: silos of that release keep using them during a deployment, and after a rollback.
/// </remarks>
internal sealed record PredecessorSubscription(string ServiceId, GrainType Type, string Prefix)
{
    private const string Kind = "granary-changes-under";

    /// <summary>The key of the last delivered revision. Only 0.2.0-alpha.0.1373 has checkpoints of partitions instead.</summary>
    public string DeliveredKey =>
        string.Join('/', new[] { "orleans", ServiceId, "subscriptions", $"{Type}", Prefix }.Select(Uri.EscapeDataString));

    /// <summary>Whether a marker's or a checkpoint's key is that of a predecessor.</summary>
    public static bool HasKey(string key) => key.Contains($"/{Kind}%3A", StringComparison.Ordinal);

    /// <summary>Returns the namespaces that can continue a predecessor's; none for any other namespace.</summary>
    public static string[] SuccessorsOf(string name) =>
        name.Split(':', 2) is [Kind, var prefix] ? [CommitStream.KeysUnder + prefix, CommitStream.PrefixesUnder + prefix] : [];

    public PartitionId Partition(int index) => new(Type, $"{Kind}:{Prefix}", index);

    public OrleansConfigurationException NeedsPair() => new(
        $"The grain type {Type} has had [ImplicitGranarySubscription(\"{Prefix}\")], which delivered both {Prefix}ID and the keys under "
        + $"{Prefix}ID/. To miss none of them, give its class both [ImplicitStreamSubscription(CommitStream.KeysUnder + \"{Prefix}\")] and "
        + $"[ImplicitStreamSubscription(CommitStream.PrefixesUnder + \"{Prefix}\")]. A later deployment can remove the unused one.");
}
