namespace Granary.Orleans.Moving.Phases;

/// <summary>The data of one provider, which has a phase of its own.</summary>
/// <param name="Storage">The name of a grain storage, or null for the reminders.</param>
internal readonly record struct MovedData(string? Storage)
{
    private const string Storages = "storage/";

    public static MovedData Reminders => default;

    /// <summary>The folder of its keys under those of the service.</summary>
    public string Folder => Storage is null ? "reminders" : Storages + Uri.EscapeDataString(Storage);

    public static MovedData OfFolder(string folder) =>
        folder.StartsWith(Storages, StringComparison.Ordinal) ? new(Uri.UnescapeDataString(folder[Storages.Length..])) : Reminders;

    public override string ToString() => Storage is null ? "reminder table" : $"grain storage '{Storage}'";
}
