using Granary.Replication.Engines;
using Granary.Replication.Raft.Snapshots;
using Granary.Replication.Raft.Wire;
using Granary.Storage.Replicas;
using Granary.Storage.Stores;
using Granary.Storage.Stores.Memory;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;

namespace Granary.Raft.Tests;

public sealed class ReplicaSenderTests : IDisposable
{
    private readonly Replica _replica = new(new MemoryStore());
    private readonly Disk _disk = new();
    private readonly FakeTimeProvider _time = new();
    private readonly ReplicaSender _sender;

    public ReplicaSenderTests() => _sender = new(new StoredReplica { Replica = _replica }, _disk, _time, NullLogger.Instance);

    [Theory]
    [InlineData(200, 101, true)]
    [InlineData(200, 99, false)]
    [InlineData(-50, -60, true)]
    [InlineData(-50, -70, false)]
    public async Task A_transfer_ends_when_half_of_the_unneeded_space_is_gone(long startMebibytes, long laterMebibytes, bool continues)
    {
        _disk.UnneededBytes = startMebibytes << 20;
        Assert.NotNull(await Read(transfer: 1, chunk: 0));

        _disk.UnneededBytes = laterMebibytes << 20;

        Assert.Equal(continues, await Read(transfer: 1, chunk: 1) is not null);
    }

    [Fact]
    public async Task A_stalled_transfer_ends_too_and_the_next_waits_until_its_space_is_reclaimed()
    {
        _disk.UnneededBytes = 50 << 20;
        Assert.NotNull(await Read(transfer: 1, chunk: 0));

        _disk.UnneededBytes = 200 << 20;
        _sender.Expire();
        _disk.UnneededBytes = 50 << 20;
        _sender.Expire();
        _disk.UnneededBytes = 200 << 20;

        Assert.Null(await Read(transfer: 1, chunk: 1));
        Assert.Null(await Read(transfer: 2, chunk: 0));
        _time.Advance(ReplicaSender.ReclaimTime);
        Assert.NotNull(await Read(transfer: 3, chunk: 0));
    }

    public void Dispose()
    {
        _sender.Dispose();
        _replica.Dispose();
    }

    private Task<Chunk?> Read(ulong transfer, long chunk) => _sender.Read(7, new ChunkRequest { TransferId = transfer, Number = chunk });

    private sealed class Disk : IDiskBudget
    {
        public long UnneededBytes { get; set; }

        public void Add(IRetainedLog log) => throw new NotSupportedException();

        public void Remove(IRetainedLog log) => throw new NotSupportedException();

        public long AllowanceOf(IRetainedLog log) => throw new NotSupportedException();

        public long ShortfallForSnapshot(long bytes) => throw new NotSupportedException();
    }
}
