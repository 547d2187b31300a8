using Granary.Replication.Engines;

namespace Granary.Replication.Postgres;

/// <summary>Runs the statements of <see cref="PostgresMembers"/>, each in a session of its own.</summary>
internal sealed class PostgresMemberRegistry(PostgresDatabase database, bool holdsUpgrade) : IMemberRegistry, ICertificateRegistry
{
    private volatile int _version = ClusterVersion.First;

    public int Version => _version;

    public Task<IReadOnlyList<RegisteredMember>> List() => database.Attempt(session =>
    {
        _version = PostgresSchema.ReadClusterVersion(session, database);
        return PostgresMembers.Read(session, database);
    });

    public Task<RegisteredMember> Join(RegisteredMember member) =>
        database.Attempt(session => PostgresMembers.Join(session, database, member, holdsUpgrade));

    public Task PublishSecret(ulong id, byte[] secret) =>
        database.Attempt(session => PostgresMembers.PublishSecret(session, database, id, secret));

    public Task<byte[]?> ReadSecret(ulong id) => database.Attempt(session => PostgresMembers.Secret(session, database, id));

    public Task<RegisteredMember> Add(IReadOnlyList<string> peerUrls, int? maxLearners) => database.Attempt(session => PostgresMembers.Add(session, database, peerUrls, maxLearners));

    public Task<RegisteredMember> SetPeerUrls(ulong id, IReadOnlyList<string> peerUrls) => database.Attempt(session => PostgresMembers.SetPeerUrls(session, database, id, peerUrls));

    public Task<RegisteredMember> Promote(ulong id) => database.Attempt(session => PostgresMembers.Promote(session, database, id));

    public Task<RegisteredMember> Remove(ulong id) => database.Attempt(session => PostgresMembers.Remove(session, database, id));

    public Task RegisterCertificate(string name, string sha256) => database.Attempt(session => PostgresMembers.RegisterCertificate(session, database, name, sha256));

    public Task<IReadOnlySet<string>> ListCertificates() => database.Attempt(session => PostgresMembers.Certificates(session, database));
}
