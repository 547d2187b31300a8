namespace Granary.Upgrade.Tests;

/// <summary>One undisturbed migration of the killed format-1 fixture, with a crash image of every distinct state that its files were in at a step.</summary>
public sealed class ObservedMigration : IAsyncDisposable
{
    private readonly DataCopy _data = DataCopy.Of(DataCopy.Format1Killed);

    public ObservedMigration()
    {
        OldDigest = _data.StoreDigest();
        HashSet<string> states = [];
        new MigrationObserver(step =>
        {
            Steps.Add($"{_data.Layout}: {step}");
            if (states.Add(string.Join(' ', Directory.GetFileSystemEntries(_data.Root, "*", SearchOption.AllDirectories).Order(StringComparer.Ordinal))))
            {
                Images.Add(_data.CrashImage());
            }
        }).Run(_data, CancellationToken.None);
        NewDigest = _data.StoreDigest();
    }

    internal string OldDigest { get; }

    /// <summary>The digest of the store whose content <see cref="ReleasedDataTests"/> compares with the release's.</summary>
    internal string NewDigest { get; }

    /// <summary>Each step, after the <see cref="DataCopy.Layout"/> at that moment.</summary>
    internal List<string> Steps { get; } = [];

    /// <summary>Shared by all tests: copy an image before changing it.</summary>
    internal List<DataCopy> Images { get; } = [];

    public async ValueTask DisposeAsync()
    {
        foreach (var data in Images.Append(_data))
        {
            await data.DisposeAsync();
        }
    }
}
