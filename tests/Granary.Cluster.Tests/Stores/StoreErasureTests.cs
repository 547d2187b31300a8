using System.Text;

namespace Granary.Cluster.Tests.Stores;

/// <summary>The replicas of a named store take turns of their own.</summary>
[Trait(Tier.Name, Tier.Full)]
public sealed class StoreErasureTests : StoreTest
{
    private const string Address = "zq9.forget.me@private.example";

    [Fact]
    public async Task An_overwritten_value_leaves_the_files_of_every_replica()
    {
        var server = await Found(3, "--auto-defrag-interval=3s");
        await Create("shop");
        await Write("shop", server, "address", Address);
        var revision = await Write("shop", server, "address", "");
        Assert.True(IsOnDisk(server));

        await new KV.KVClient(Stores.Connect("shop", server)).CompactAsync(new CompactionRequest { Revision = revision }, Call);

        await Until("no file has the value", () => !Members.Any(IsOnDisk));

        static bool IsOnDisk(Server member) => FileSearch.Containing(member.DataDirectory, Encoding.UTF8.GetBytes(Address)) is not [];
    }
}
