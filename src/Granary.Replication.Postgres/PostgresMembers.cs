using Granary.Mvcc;
using Granary.Mvcc.Errors;
using Granary.Replication.Roles;
using Npgsql;

namespace Granary.Replication.Postgres;

/// <summary>A member of the cluster: a process that runs or ran under a name, or that has not started yet.</summary>
/// <param name="Id">The member ID, valid for as long as it is a member.</param>
/// <param name="Name">The member's name. A process that starts under it becomes this member. Empty before the first start.</param>
/// <param name="PeerUrls">The URLs at which other members reach it.</param>
/// <param name="ClientUrls">The URLs at which clients reach it; empty before the first start.</param>
/// <param name="Silo">The address of its silo when it was last started, in Orleans' notation.</param>
/// <param name="Process">A human-readable description of the process that was last started under the name.</param>
/// <param name="IsLearner">Whether it is a learner, which follows but never becomes the leader.</param>
public sealed record PostgresMember(
    ulong Id, string Name, IReadOnlyList<string> PeerUrls, IReadOnlyList<string> ClientUrls, string Silo, string Process, bool IsLearner);

/// <summary>The table of members.</summary>
public static class PostgresMembers
{
    private const string Columns = "id, name, peer_urls, client_urls, silo, process, is_learner";

    /// <summary>Returns all members, ordered by ID.</summary>
    public static IReadOnlyList<PostgresMember> Read(PostgresSession session, PostgresDatabase database) =>
        session.Sql($"SELECT {Columns} FROM {database.Members} ORDER BY id").Rows(Member);

    /// <summary>
    /// Makes a starting process the member with its name, which ends any other process of that name. Under a new name, the process becomes the member
    /// that was added with one of its peer URLs, or else a new member.
    /// </summary>
    /// <returns>The member, with its existing ID or a new one.</returns>
    public static PostgresMember Join(PostgresSession session, PostgresDatabase database, PostgresMember member)
    {
        var join = session.Sql(
            $"""
            WITH known AS (
                UPDATE {database.Members} SET name = $2, peer_urls = $3, client_urls = $4, silo = $5, process = $6
                WHERE id = (SELECT id FROM {database.Members} WHERE name = $2 OR (name = '' AND peer_urls && $3) ORDER BY name DESC LIMIT 1 FOR UPDATE)
                RETURNING {Columns}),
            made AS (
                INSERT INTO {database.Members} ({Columns}) SELECT $1, $2, $3, $4, $5, $6, false WHERE NOT EXISTS (SELECT 1 FROM known)
                ON CONFLICT (name) WHERE name <> '' DO UPDATE SET peer_urls = $3, client_urls = $4, silo = $5, process = $6
                RETURNING {Columns})
            SELECT * FROM known UNION ALL SELECT * FROM made
            """,
            [(long)RandomId.New(), member.Name, member.PeerUrls.ToArray(), member.ClientUrls.ToArray(), member.Silo, member.Process]);
        return session.Durably(join.TimeoutSeconds, () => join.Rows(Member)).Single();
    }

    /// <summary>Adds a member that has not started yet.</summary>
    /// <param name="session">The session.</param>
    /// <param name="database">The database.</param>
    /// <param name="urls">The member's peer URLs.</param>
    /// <param name="maxLearners">The limit on learners if the member is one; otherwise null.</param>
    /// <exception cref="EtcdException">Another member has one of the URLs, or the limit on learners is reached.</exception>
    public static PostgresMember Add(PostgresSession session, PostgresDatabase database, IReadOnlyList<string> urls, int? maxLearners) =>
        Change(session, database, members =>
        {
            EtcdException.ThrowIf(AreTaken(members, 0, urls) ? EtcdError.PeerUrlExists : null);
            EtcdException.ThrowIf(members.Count(static member => member.IsLearner) >= maxLearners ? EtcdError.TooManyLearners : null);
            return session.Sql(
                $"INSERT INTO {database.Members} ({Columns}) VALUES ($1, '', $2, ARRAY[]::text[], '', '', $3) RETURNING {Columns}",
                [(long)RandomId.New(), urls.ToArray(), maxLearners is not null]);
        });

    /// <summary>Sets a member's peer URLs.</summary>
    /// <exception cref="EtcdException">There is no such member, or another member has one of the URLs.</exception>
    public static PostgresMember SetPeerUrls(PostgresSession session, PostgresDatabase database, ulong id, IReadOnlyList<string> urls) =>
        Change(session, database, members =>
        {
            Find(members, id);
            EtcdException.ThrowIf(AreTaken(members, id, urls) ? EtcdError.PeerUrlExists : null);
            return session.Sql($"UPDATE {database.Members} SET peer_urls = $2 WHERE id = $1 RETURNING {Columns}", [(long)id, urls.ToArray()]);
        });

    /// <summary>Allows a learner to become the leader.</summary>
    /// <exception cref="EtcdException">There is no such learner.</exception>
    public static PostgresMember Promote(PostgresSession session, PostgresDatabase database, ulong id) =>
        Change(session, database, members =>
        {
            EtcdException.ThrowIf(Find(members, id).IsLearner ? null : EtcdError.MemberNotLearner);
            return session.Sql($"UPDATE {database.Members} SET is_learner = false WHERE id = $1 RETURNING {Columns}", (long)id);
        });

    /// <summary>Removes a member, which cannot append afterwards.</summary>
    /// <exception cref="EtcdException">There is no such member, or no started member that can become the leader would remain.</exception>
    public static PostgresMember Remove(PostgresSession session, PostgresDatabase database, ulong id) =>
        Change(session, database, members =>
        {
            Find(members, id);
            EtcdException.ThrowIf(members.Any(member => member.Id != id && member is { IsLearner: false, Name: not "" }) ? null : EtcdError.NotEnoughStartedMembers);
            return session.Sql($"DELETE FROM {database.Members} WHERE id = $1 RETURNING {Columns}", (long)id);
        });

    /// <summary>Publishes the hexadecimal SHA-256 hash of a member's self-signed certificate.</summary>
    public static int RegisterCertificate(PostgresSession session, PostgresDatabase database, string name, string sha256) =>
        session.Sql($"INSERT INTO {database.MemberCertificates} (name, sha256) VALUES ($1, $2) ON CONFLICT (name) DO UPDATE SET sha256 = $2", name, sha256).Execute();

    /// <summary>Returns the hashes of the members' self-signed certificates.</summary>
    public static IReadOnlySet<string> Certificates(PostgresSession session, PostgresDatabase database) =>
        session.Sql($"SELECT sha256 FROM {database.MemberCertificates}").Rows(static row => row.GetString(0)).ToHashSet();

    /// <summary>Returns the member that this process is.</summary>
    /// <exception cref="PostgresUnusableException">It was removed or replaced.</exception>
    internal static PostgresMember Self(PostgresSession session, PostgresDatabase database, Candidate candidate)
    {
        var self = session.Sql($"SELECT {Columns} FROM {database.Members} WHERE id = $1", (long)candidate.MemberId).Rows(Member).SingleOrDefault()
            ?? throw new PostgresUnusableException("this member has been removed from the cluster");
        return self.Silo == candidate.Silo
            ? self
            : throw new PostgresUnusableException($"another process was started with the same name: {self.Process}. Each member needs a unique --name");
    }

    /// <summary>Changes one row based on the current members, with the table locked against other changes.</summary>
    private static PostgresMember Change(PostgresSession session, PostgresDatabase database, Func<IReadOnlyList<PostgresMember>, PostgresStatement> evaluate)
    {
        using var transaction = session.BeginTransaction();
        session.Sql($"LOCK TABLE {database.Members} IN SHARE ROW EXCLUSIVE MODE").Execute();
        var changed = evaluate(Read(session, database)).Rows(Member).Single();
        return session.Durably(PostgresDatabase.CommandTimeoutSeconds, () =>
        {
            transaction.Commit();
            return changed;
        });
    }

    private static PostgresMember Find(IReadOnlyList<PostgresMember> members, ulong id) =>
        members.FirstOrDefault(member => member.Id == id) ?? throw new EtcdException(EtcdError.MemberNotFound);

    private static bool AreTaken(IReadOnlyList<PostgresMember> members, ulong id, IReadOnlyList<string> urls) =>
        members.Where(member => member.Id != id).SelectMany(static member => member.PeerUrls).Intersect(urls).Any();

    private static PostgresMember Member(NpgsqlDataReader row) => new(
        (ulong)row.GetInt64(0), row.GetString(1), row.GetFieldValue<string[]>(2), row.GetFieldValue<string[]>(3), row.GetString(4), row.GetString(5), row.GetBoolean(6));
}
