namespace Granary.Client;

/// <summary>A member of the cluster.</summary>
/// <param name="Id">The member's ID.</param>
/// <param name="Name">The member's name. It is empty until the member has started.</param>
/// <param name="PeerUrls">The URLs at which other members reach it.</param>
/// <param name="ClientUrls">The URLs at which clients reach it.</param>
/// <param name="IsLearner">Whether it is a learner, which cannot vote or become the leader.</param>
public sealed record Member(ulong Id, string Name, IReadOnlyList<string> PeerUrls, IReadOnlyList<string> ClientUrls, bool IsLearner)
{
    internal static Member Of(Protos.Member member) => new(member.ID, member.Name, [.. member.PeerURLs], [.. member.ClientURLs], member.IsLearner);
}
