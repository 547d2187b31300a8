using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Runtime;

namespace Granary.Orleans.Moving;

/// <summary>The keys that record how far a service has moved.</summary>
internal sealed class MoveKeys(IOptions<ClusterOptions> cluster)
{
    public const string Rehearsal = "rehearsal";
    public const string MovedIn = "in";
    public const string MovedBack = "back";

    private readonly string _prefix = $"orleans/{Uri.EscapeDataString(cluster.Value.ServiceId)}/move/";

    /// <summary>Holds one of the constants. It changes only from <see cref="MovedIn"/> to <see cref="MovedBack"/>.</summary>
    public string Phase => $"{_prefix}phase";

    public string RemindersCopied => $"{_prefix}reminders-copied";

    /// <summary>Exists once the old grain storages are no longer read.</summary>
    public string Finished => $"{_prefix}finished";

    public string RemindersCopiedBack => $"{_prefix}back/reminders";

    public string CopyBackLock => $"{_prefix}lock";

    public string StatesCopiedBack(string storage) => $"{_prefix}back/storage/{Uri.EscapeDataString(storage)}";

    public string TombstonesOf(string storage) => $"{_prefix}cleared/{Uri.EscapeDataString(storage)}/";

    /// <summary>Exists if the state has been cleared, so that the old provider's copy is outdated. It holds the state's type.</summary>
    public string Tombstone(string storage, string stateName, GrainId grain) =>
        $"{TombstonesOf(storage)}{Uri.EscapeDataString(stateName)}/{grain}";
}
