namespace Granary.Client;

/// <summary>Confines a client to a part of the keyspace, as the <c>namespace</c> package of etcd's Go client does.</summary>
public static class GranaryPrefixes
{
    /// <summary>
    /// Returns a client that adds a prefix to every key that it sends, and removes it from every key that it receives. Revisions, lease
    /// IDs, compaction, snapshots and administration remain those of the whole store, so this is no substitute for permissions.
    /// </summary>
    /// <param name="client">The client whose connections are shared. Disposing of the result leaves it open.</param>
    /// <param name="prefix">The prefix, usually with a final slash.</param>
    /// <exception cref="ArgumentException">The prefix is empty, or the client is another implementation of the interface.</exception>
    public static IGranaryClient WithPrefix(this IGranaryClient client, Bytes prefix)
    {
        ArgumentNullException.ThrowIfNull(client);
        if (prefix.IsEmpty)
        {
            throw new ArgumentException("The prefix must not be empty.", nameof(prefix));
        }

        // A txn is bound to its transport, so the calls of a wrapper could not be confined without bypassing it.
        var own = client as GranaryClient ?? throw new ArgumentException(
            $"{client.GetType().Name} is not a {nameof(GranaryClient)}. Add the prefix to the client that it wraps.", nameof(client));
        return own.Through(calls => new PrefixedCalls(calls, prefix.ToArray()));
    }
}
