using Granary.Mvcc;
using Granary.Mvcc.Errors;
using Granary.Replication.Engines;
using Granary.Replication.Roles;
using Npgsql;

namespace Granary.Replication.Postgres;

/// <summary>The statements on the table of members. <see cref="IMemberRegistry"/> describes what each does.</summary>
internal static class PostgresMembers
{
    private const string Columns = "id, name, peer_urls, client_urls, silo, process, is_learner, release, max_version";

    // Secrets are rows of the certificates' table, so they need no new schema. To earlier releases, they are hashes that match nothing.
    private const string SecretPrefix = "secret=";

    public static IReadOnlyList<RegisteredMember> Read(PostgresSession session, PostgresDatabase database) =>
        session.Sql($"SELECT {Columns} FROM {database.Members} ORDER BY id").Rows(Member);

    /// <summary>
    /// Makes a process the member with its name, which ends any other process of that name. Under a new name, the process becomes the member that was added
    /// with one of its peer URLs, or else a new member.
    /// </summary>
    public static RegisteredMember Join(
        PostgresSession session, PostgresDatabase database, RegisteredMember member, bool holdsUpgrade = false) =>
        Change(session, database, members =>
        {
            var version = PostgresSchema.ReadClusterVersion(session, database);
            ClusterVersion.Require(version);
            long maxVersion = holdsUpgrade ? ClusterVersion.Held(version, [.. members.Select(one => one.MaxVersion)]) : member.MaxVersion;
            var known = members.FirstOrDefault(one => one.Name == member.Name)
                ?? members.FirstOrDefault(one => one.Name.Length == 0 && UrlComparer.Overlap(one.PeerUrls, member.PeerUrls));
            var id = (long)(known?.Id ?? RandomId.New());
            var (peerUrls, clientUrls) = (member.PeerUrls.ToArray(), member.ClientUrls.ToArray());
            return session.Sql(
                $"""
                INSERT INTO {database.Members} ({Columns}) VALUES ($1, $2, $3, $4, $5, $6, false, $7, $8)
                ON CONFLICT (id) DO UPDATE
                SET name = $2, peer_urls = $3, client_urls = $4, silo = $5, process = $6, release = $7, max_version = $8
                RETURNING {Columns}
                """,
                [id, member.Name, peerUrls, clientUrls, member.Silo, member.Process, member.Release, maxVersion]);
        });

    public static RegisteredMember Add(PostgresSession session, PostgresDatabase database, IReadOnlyList<string> urls, int? maxLearners) =>
        Change(session, database, members =>
        {
            EtcdException.ThrowIf(AreTaken(members, 0, urls) ? EtcdError.PeerUrlExists : null);
            EtcdException.ThrowIf(members.Count(static member => member.IsLearner) >= maxLearners ? EtcdError.TooManyLearners : null);
            return session.Sql(
                $"INSERT INTO {database.Members} ({Columns}) VALUES ($1, '', $2, ARRAY[]::text[], '', '', $3, '', 0) RETURNING {Columns}",
                [(long)RandomId.New(), urls.ToArray(), maxLearners is not null]);
        });

    public static RegisteredMember SetPeerUrls(PostgresSession session, PostgresDatabase database, ulong id, IReadOnlyList<string> urls) =>
        Change(session, database, members =>
        {
            Find(members, id);
            EtcdException.ThrowIf(AreTaken(members, id, urls) ? EtcdError.PeerUrlExists : null);
            return session.Sql($"UPDATE {database.Members} SET peer_urls = $2 WHERE id = $1 RETURNING {Columns}", [(long)id, urls.ToArray()]);
        });

    public static RegisteredMember Promote(PostgresSession session, PostgresDatabase database, ulong id) =>
        Change(session, database, members =>
        {
            EtcdException.ThrowIf(Find(members, id).IsLearner ? null : EtcdError.MemberNotLearner);
            return session.Sql($"UPDATE {database.Members} SET is_learner = false WHERE id = $1 RETURNING {Columns}", (long)id);
        });

    public static RegisteredMember Remove(PostgresSession session, PostgresDatabase database, ulong id) =>
        Change(session, database, members =>
        {
            var removed = Find(members, id);
            EtcdException.ThrowIf(members.Any(member => member.Id != id && member is { IsLearner: false, Name: not "" }) ? null : EtcdError.NotEnoughStartedMembers);
            PostgresMembershipTable.Retire(session, database, removed.Silo);
            return session.Sql($"DELETE FROM {database.Members} WHERE id = $1 RETURNING {Columns}", (long)id);
        });

    public static int RegisterCertificate(PostgresSession session, PostgresDatabase database, string name, string sha256) =>
        session.Sql($"INSERT INTO {database.MemberCertificates} (name, sha256) VALUES ($1, $2) ON CONFLICT (name) DO UPDATE SET sha256 = $2", name, sha256).Execute();

    public static IReadOnlySet<string> Certificates(PostgresSession session, PostgresDatabase database) =>
        session.Sql($"SELECT sha256 FROM {database.MemberCertificates} WHERE NOT starts_with(name, $1)", SecretPrefix)
            .Rows(static row => row.GetString(0)).ToHashSet();

    public static int PublishSecret(PostgresSession session, PostgresDatabase database, ulong id, byte[] secret) =>
        RegisterCertificate(session, database, SecretName(id), Convert.ToHexString(secret));

    public static byte[]? Secret(PostgresSession session, PostgresDatabase database, ulong id)
    {
        var statement = session.Sql(
            $"SELECT sha256 FROM {database.MemberCertificates} WHERE name = $1 AND EXISTS (SELECT 1 FROM {database.Members} WHERE id = $2)",
            [SecretName(id), (long)id]);
        return statement.Rows(static row => Convert.FromHexString(row.GetString(0))).SingleOrDefault();
    }

    /// <summary>Returns the member that this process is.</summary>
    /// <exception cref="EngineFailedException">The member was removed or replaced.</exception>
    internal static RegisteredMember Self(PostgresSession session, PostgresDatabase database, Candidate candidate)
    {
        var self = session.Sql($"SELECT {Columns} FROM {database.Members} WHERE id = $1", (long)candidate.MemberId).Rows(Member).SingleOrDefault()
            ?? throw new EngineFailedException("this member has been removed from the cluster");
        return self.Silo == candidate.Silo
            ? self
            : throw new EngineFailedException($"another process was started with the same name: {self.Process}. Each member needs a unique --name");
    }

    /// <summary>Changes one row based on the current members, with the table locked against other changes.</summary>
    private static RegisteredMember Change(PostgresSession session, PostgresDatabase database, Func<IReadOnlyList<RegisteredMember>, PostgresStatement> evaluate)
    {
        using var transaction = session.BeginTransaction();
        session.Sql($"LOCK TABLE {database.Members} IN SHARE ROW EXCLUSIVE MODE").Execute();
        var changed = evaluate(Read(session, database)).Rows(Member).Single();
        PostgresSchema.RaiseClusterVersion(session, database, Read(session, database).Select(static member => member.MaxVersion));
        return session.Durably(PostgresDatabase.CommandTimeoutSeconds, () =>
        {
            transaction.Commit();
            return changed;
        });
    }

    private static string SecretName(ulong id) => $"{SecretPrefix}{id:x}";

    private static RegisteredMember Find(IReadOnlyList<RegisteredMember> members, ulong id) =>
        members.FirstOrDefault(member => member.Id == id) ?? throw new EtcdException(EtcdError.MemberNotFound);

    private static bool AreTaken(IReadOnlyList<RegisteredMember> members, ulong id, IReadOnlyList<string> urls) =>
        members.Any(member => member.Id != id && UrlComparer.Overlap(member.PeerUrls, urls));

    private static RegisteredMember Member(NpgsqlDataReader row) => new(
        (ulong)row.GetInt64(0), row.GetString(1), row.GetFieldValue<string[]>(2), row.GetFieldValue<string[]>(3), row.GetString(4), row.GetString(5), row.GetBoolean(6))
    {
        Release = row.GetString(7),
        MaxVersion = row.GetInt32(8),
    };
}
