using Granary.Hosting.Data;
using Granary.Replication.Engines;
using Granary.Settings;

namespace Granary.Hosting.Membership;

/// <summary>Keeps a removed member from rejoining merely because its supervisor restarts it.</summary>
internal static class RemovedMember
{
    /// <summary>Refuses a data directory whose member ID is gone, unless a member has since been added with one of its peer URLs.</summary>
    /// <exception cref="SettingsException">The member was removed.</exception>
    public static void Refuse(DataDirectory directory, ServerOptions options, IReadOnlyList<RegisteredMember> members)
    {
        // The added member has this name if the process joined as it and was killed before it recorded the new ID.
        bool IsAddedAgain(RegisteredMember member) =>
            (member.Name.Length == 0 || member.Name == options.Name) && UrlComparer.Overlap(member.PeerUrls, options.AdvertisedPeerUrls);

        if (directory.MemberId is { } id && !members.Any(member => member.Id == id || IsAddedAgain(member)))
        {
            throw new SettingsException(
                $"the member {id:x} has been permanently removed from the cluster. To rejoin, run `etcdctl member add {options.Name} " +
                $"--peer-urls={string.Join(',', options.AdvertisedPeerUrls)}`, or start with an empty data directory instead of {directory.Path}");
        }
    }
}
