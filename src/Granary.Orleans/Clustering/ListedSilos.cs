using Granary.Client;
using Orleans.Runtime;

namespace Granary.Orleans.Clustering;

/// <summary>What the membership keys of one revision say about where the silos have started.</summary>
internal sealed class ListedSilos
{
    private readonly HashSet<SiloAddress> _withRow = [];

    public ListedSilos(MembershipKeys keys, IEnumerable<KeyValue> keyValues)
    {
        foreach (var keyValue in keyValues)
        {
            if (keys.SiloOf(keyValue.Key) is { } silo)
            {
                _withRow.Add(silo);
                if (MembershipRow.Decode(silo, keyValue.Value, isAliveAt: null).Status != SiloStatus.Dead)
                {
                    Live.Add(silo);
                }
            }
            else if (keys.OriginOf(keyValue.Key) is { } started)
            {
                Origins[started] = SiloOrigin.Decode(keyValue.Value);
            }
            else if (keys.MemberOf(keyValue.Key) is { } member)
            {
                SiloOfMember[member] = SiloAddress.FromParsableString(keyValue.Value.ToString());
            }
        }

        MembersOfLive = [.. SiloOfMember.Where(member => Live.Contains(member.Value)).Select(static member => member.Key)];
    }

    /// <summary>The silos whose rows are not dead.</summary>
    public HashSet<SiloAddress> Live { get; } = [];

    public Dictionary<SiloAddress, SiloOrigin> Origins { get; } = [];

    /// <summary>The last silo that ran in the process of each member of the store.</summary>
    public Dictionary<ulong, SiloAddress> SiloOfMember { get; } = [];

    /// <summary>The members of the store whose processes have live silos.</summary>
    public HashSet<ulong> MembersOfLive { get; }

    public IEnumerable<SiloAddress> OriginsWithoutRow(DateTime startedBefore) =>
        Origins.Where(origin => !_withRow.Contains(origin.Key) && origin.Value.StartTime < startedBefore).Select(static one => one.Key);
}
