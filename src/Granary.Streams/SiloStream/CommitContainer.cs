using Orleans.Runtime;
using Orleans.Streams;

namespace Granary.Streams.SiloStream;

/// <summary>
/// Consecutive commits for one consumer. The sequence token is the last revision, so a consumer that resumes from it has them all.
/// </summary>
[GenerateSerializer, Immutable, Alias("Granary.CommitContainer")]
internal sealed class CommitContainer(StreamId streamId, long revision, Commit[] commits) : IBatchContainer
{
    [Id(0)]
    private readonly Commit[] _commits = commits;

    [Id(1)]
    private readonly long _revision = revision;

    [Id(2)]
    public StreamId StreamId { get; } = streamId;

    public StreamSequenceToken SequenceToken => new RevisionToken(_revision);

    public IEnumerable<Tuple<T, StreamSequenceToken>> GetEvents<T>()
    {
        foreach (var commit in _commits)
        {
            if (commit is T item)
            {
                yield return Tuple.Create<T, StreamSequenceToken>(item, new RevisionToken(commit.Revision));
            }
        }
    }

    // A container holds many commits, so each commit carries its own trace context.
    public bool ImportRequestContext() => false;
}
