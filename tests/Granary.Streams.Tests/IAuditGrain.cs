namespace Granary.Streams.Tests;

/// <summary>
/// A sample subscriber to the keyspace. It records every change in order, and resumes from its last revision when it is reactivated.
/// </summary>
public interface IAuditGrain : IGrainWithStringKey
{
    /// <summary>Subscribes to its silo's commits from a revision on.</summary>
    Task Follow(long fromRevision);

    Task FollowKey(string key);

    /// <summary>The recorded changes, as "revision key".</summary>
    Task<List<string>> Entries();

    /// <summary>The type names of the errors that the stream reported.</summary>
    Task<List<string>> Errors();

    /// <summary>The number of activations, which shows that the grain was deactivated.</summary>
    Task<int> Activations();

    Task Deactivate();
}
