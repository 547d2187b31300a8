using System.Collections.Concurrent;

namespace Granary.Hosting.Membership;

/// <summary>The traits of the live silos, from their rows in the membership table.</summary>
/// <remarks>
/// A row has them before its silo is active. Orleans fetches a manifest only afterwards, and drops it while the silo is still stopping.
/// </remarks>
internal sealed class SiloTraitCache(SiloTraits local, IServiceProvider services)
{
    // Orleans takes the role from the name of the program's assembly.
    private const string PlainRole = "granary";

    private readonly ConcurrentDictionary<SiloAddress, SiloTraits> _known = new();

    public SiloTraits Local => local;

    /// <summary>Returns a silo's traits, or none if it is dead. It reads the table if this silo knows the other only by gossip.</summary>
    public async ValueTask<SiloTraits> Of(SiloAddress silo, CancellationToken cancellationToken)
    {
        if (_known.TryGetValue(silo, out var traits))
        {
            return traits;
        }

        Record(await services.GetRequiredService<IMembershipTable>().ReadAllAsync(cancellationToken));
        return _known.GetValueOrDefault(silo);
    }

    public void Record(MembershipTableData table)
    {
        foreach (var (entry, _) in table.Members)
        {
            if (entry.Status == SiloStatus.Dead)
            {
                _known.TryRemove(entry.SiloAddress, out _);
            }
            else
            {
                _known.TryAdd(entry.SiloAddress, TraitsOf(entry));
            }
        }
    }

    private static SiloTraits TraitsOf(MembershipEntry entry)
    {
        if (entry.UpdateZone != 0)
        {
            return (SiloTraits)entry.UpdateZone;
        }

        // The silo is of an earlier release.
        return entry.RoleName == PlainRole ? SiloTraits.None : SiloTraits.Application;
    }
}
