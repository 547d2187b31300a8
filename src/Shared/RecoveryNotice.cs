namespace Granary;

/// <summary>
/// The key through which a recovery, a correction or an update notifies a service's silos of the grains whose state it has replaced. Each
/// such txn puts it, with the IDs of that txn's grains. It is a stored format.
/// </summary>
internal static class RecoveryNotice
{
    /// <summary>The key's name below a service's storage. A provider's name is escaped, so none has the first character.</summary>
    public const string Name = "!recovered";

    public static string ValueOf(IEnumerable<string> grainIds) => string.Join('\n', grainIds.Select(Uri.EscapeDataString));

    /// <summary>Starts with an empty line. It says that a silo has written the txn's index mark, which a recovery only copies.</summary>
    public static string ValueOfUpdate(IEnumerable<string> grainIds) => ValueOf(grainIds.Prepend(""));

    public static bool IsOfUpdate(ReadOnlySpan<byte> value) => value.StartsWith((byte)'\n');

    public static IEnumerable<string> GrainIdsIn(string value) => value.Split('\n').Select(Uri.UnescapeDataString);
}
