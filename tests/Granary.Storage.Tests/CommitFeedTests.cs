using Google.Protobuf;
using Granary.Model;
using Granary.Protos;
using Granary.Storage.Replicas;
using Granary.Storage.Stores.Memory;

namespace Granary.Storage.Tests;

/// <summary>The feed retains the commits that its subscribers have yet to read, and little else.</summary>
public sealed class CommitFeedTests : IDisposable
{
    private const int MaxBytes = 1 << 20;
    private const int Commits = 1_000;

    private readonly Replica _replica = new(new MemoryStore(), MaxBytes);
    private readonly AppliedLog _log;

    public CommitFeedTests() => _log = new AppliedLog(_replica);

    public void Dispose() => _replica.Dispose();

    [Fact]
    public void What_nobody_has_to_read_goes_soon()
    {
        using var reader = _replica.Feed.Follow(_replica.State.Revision + 1);
        for (var i = 0; i < Commits; i++)
        {
            Put(1_000);
            reader.Next = _replica.State.Revision + 1;
        }

        Assert.Null(_replica.Feed.Read(_replica.State.Revision - (Commits / 2), 1));
        Assert.NotNull(_replica.Feed.Read(_replica.State.Revision, 1));
    }

    [Fact]
    public void Who_is_behind_finds_what_is_next_as_long_as_there_is_room()
    {
        var next = _replica.State.Revision + 1;
        using var slow = _replica.Feed.Follow(next);
        using var quick = _replica.Feed.Follow(next);
        for (var i = 0; i < Commits / 4; i++)
        {
            Put(1_000);
            quick.Next = _replica.State.Revision + 1;
        }

        Assert.Equal(next, _replica.Feed.Read(slow.Next, 1)![0].Revision);
        for (var i = 0; i < Commits; i++)
        {
            Put(1_000);
        }

        Assert.Null(_replica.Feed.Read(slow.Next, 1));
    }

    private void Put(int bytes) => _log.Write(
        new PutRequest { Key = ByteString.CopyFromUtf8("k"), Value = ByteString.CopyFrom(new byte[bytes]) }, TestContext.Current.CancellationToken);
}
