using Granary.Client;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Runtime;

namespace Granary.Orleans.Moving.Phases;

/// <summary>The keys that record how far a service has moved.</summary>
internal sealed class MoveKeys(IOptions<ClusterOptions> cluster)
{
    public const string Rehearsal = "rehearsal";
    public const string MovedIn = "in";
    public const string MovedBack = "back";

    public string ServiceId => cluster.Value.ServiceId;

    public string Service { get; } = OrleansKeys.Of(cluster.Value.ServiceId);

    /// <summary>All keys of the move except the tombstones.</summary>
    public KeyRange[] Progress =>
    [
        KeyRange.Between(Prefix, Tombstones),
        KeyRange.Between(KeyRange.Prefix(Tombstones).End, KeyRange.Prefix(Prefix).End),
    ];

    /// <summary>Holds a <see cref="MoveRecord"/>.</summary>
    public string Record => $"{Prefix}record";

    /// <summary>Holds one of the constants. With <see cref="AllFinished"/>, it is the only record that 0.2.0-alpha.0.1373 uses.</summary>
    public string Phase => $"{Prefix}phase";

    public string AllFinished => $"{Prefix}finished";

    public string RemindersCopied => $"{Prefix}reminders-copied";

    public string CopyBackLock => $"{Prefix}lock";

    /// <summary>Has a key for each silo that joins the old cluster only to copy the data back.</summary>
    public string ReturningSilos => $"{Prefix}returning/";

    /// <summary>Has a key for each provider whose data has been copied back.</summary>
    public string CopiesBack => $"{Prefix}back/";

    /// <summary>Has a key for each storage that a move has left out.</summary>
    public string Exclusions => $"{Prefix}excluded/";

    /// <summary>The entries of Granary's grain directories.</summary>
    public KeyRange Directories => KeyRange.Prefix(OrleansKeys.Directories(cluster.Value.ClusterId));

    private string Prefix => field ??= OrleansKeys.Move(cluster.Value.ServiceId);

    private string Tombstones => field ??= $"{Prefix}cleared/";

    public KeyRange Of(MovedData data) => KeyRange.Prefix($"{Service}{data.Folder}/");

    /// <summary>Exists once the old provider is no longer read. It holds the name of the <see cref="MovePhase"/>.</summary>
    public string Finished(MovedData data) => $"{Prefix}finished/{data.Folder}";

    public string CopiedBack(MovedData data) => CopiesBack + data.Folder;

    public string Excluded(MovedData data) => Exclusions + data.Folder;

    public string TombstonesOf(string storage) => $"{Tombstones}{Uri.EscapeDataString(storage)}/";

    /// <summary>Exists if the state has been cleared, so that the old provider's copy is outdated. It holds the state's type.</summary>
    public string Tombstone(string storage, string stateName, GrainId grain) =>
        $"{TombstonesOf(storage)}{Uri.EscapeDataString(stateName)}/{grain}";
}
