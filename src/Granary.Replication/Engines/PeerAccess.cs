using Granary.Mvcc.Auth;

namespace Granary.Replication.Engines;

/// <summary>Decides whether a read replica or an Orleans client is admitted. Both get all data without being a user.</summary>
/// <remarks>Voters and plain learners are exempt: as in etcd, an operator has listed or added each of them.</remarks>
public static class PeerAccess
{
    /// <summary>The reason for a refusal, and its remedy. It continues a sentence that has named the peer.</summary>
    public const string Reason =
        "authentication is enabled, so it needs a verified certificate. Use https:// URLs with --peer-cert-file, --peer-key-file " +
        "and --peer-trusted-ca-file on every member, and give it a certificate from that CA. For replicas, one --secret-file will do";

    /// <param name="isAuthenticated">Whether the peer has presented a verified certificate on its connection.</param>
    /// <param name="auth">The default store's users; null if this member does not know them.</param>
    public static bool Admits(bool isAuthenticated, AuthState? auth) => isAuthenticated || auth is { IsEnabled: false };
}
