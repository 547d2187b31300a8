using DotNext.IO;
using DotNext.Net.Cluster.Consensus.Raft.Membership;
using Granary.Replication.Raft.Log;

namespace Granary.Replication.Raft.Consensus.DotNext;

/// <summary>A voter set as the library sees it. The library loads it to derive the next one, which it appends to the log; it stores nothing else.</summary>
internal sealed class LibraryVoters(VoterSet voters) : IClusterConfiguration<ulong>, IClusterConfigurationStorage<ulong>
{
    public event Func<IClusterConfiguration<ulong>, CancellationToken, ValueTask> ConfigurationChanged
    {
        add => throw Unused();
        remove => throw Unused();
    }

    public IReadOnlySet<ulong> Members => voters.Ids;

    public bool IsReusable => true;

    public long? Length => voters.Ids.Count * sizeof(ulong);

    public IClusterConfiguration<ulong> Add(ulong address) => Members.Contains(address) ? this : new LibraryVoters(new VoterSet(voters.Ids.Add(address)));

    public IClusterConfiguration<ulong> Remove(ulong address) => Members.Contains(address) ? new LibraryVoters(new VoterSet(voters.Ids.Remove(address))) : this;

    public ValueTask<IClusterConfiguration<ulong>> LoadConfigurationAsync(CancellationToken token) => new(this);

    public void Dispose()
    {
    }

    ValueTask IDataTransferObject.WriteToAsync<TWriter>(TWriter writer, CancellationToken token) => writer.WriteAsync(voters.Encode(), null, token);

    ValueTask<(IDataTransferObject, long)> IClusterConfigurationStorage.LoadConfigurationAsync(CancellationToken token) => throw Unused();

    ValueTask<bool> IClusterConfigurationStorage.SaveConfigurationAsync<T>(T configuration, long configurationVersion, CancellationToken token) => throw Unused();

    private static NotSupportedException Unused() => new("The voters are stored in the Raft log.");
}
