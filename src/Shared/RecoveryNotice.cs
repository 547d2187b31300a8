namespace Granary;

/// <summary>
/// The key through which <c>granary backup recover</c> notifies a service's silos of the grains whose state it has replaced. Each txn of
/// the recovery puts it, with the IDs of that txn's grains. It is a stored format.
/// </summary>
internal static class RecoveryNotice
{
    /// <summary>The key's name below a service's storage. A provider's name is escaped, so none has the first character.</summary>
    public const string Name = "!recovered";

    public static string ValueOf(IEnumerable<string> grainIds) => string.Join('\n', grainIds.Select(Uri.EscapeDataString));

    public static IEnumerable<string> GrainIdsIn(string value) => value.Split('\n').Select(Uri.UnescapeDataString);
}
