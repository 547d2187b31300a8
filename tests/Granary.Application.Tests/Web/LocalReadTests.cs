using Granary.Client;
using Granary.Orleans;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Granary.Application.Tests.Web;

/// <summary>A read from the replica of its own process returns what a request would, or leaves the read to one.</summary>
public sealed class LocalReadTests : WebTest
{
    [Fact]
    public async Task A_single_server_serves_current_and_past_versions_until_they_are_compacted()
    {
        var app = await Start();
        var first = (await StoreOf(app).PutAsync("key", "first", cancellationToken: Cancellation)).Revision;
        var second = (await StoreOf(app).PutAsync("key", "second", cancellationToken: Cancellation)).Revision;

        Assert.Equal(["second", null], Read(app, revision: 0, "key", "missing"));
        Assert.Equal(["first"], Read(app, first, "key"));
        Assert.Empty(Read(app, second + 1_000_000, "key"));
        await StoreOf(app).CompactAsync(second, cancellationToken: Cancellation);
        Assert.Empty(Read(app, first, "key"));
    }

    [Fact]
    public async Task A_member_of_a_cluster_serves_only_a_revision_that_has_passed_its_barrier()
    {
        var app = await Start(NewMembers(1)[0]);
        var revision = (await StoreOf(app).PutAsync("key", "value", cancellationToken: Cancellation)).Revision;

        Assert.Empty(Read(app, revision: 0, "key"));
        Assert.Null(StoreOf(app).Txn().Then(Op.Range("key")).TryReadLocally());
        Assert.Equal(["value"], Read(app, revision, "key"));
    }

    // Each note only counts up. A query must show what was acknowledged before it, with the entry that belongs to it.
    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    public async Task Queries_on_each_instance_see_every_acknowledged_write(int members)
    {
        const int Notes = 8;
        const int Rounds = 60;
        var apps = await Task.WhenAll((members == 1 ? [[]] : NewMembers(members)).Select(settings => Start(Configure, settings)));

        await Task.WhenAll(Enumerable.Range(0, Notes).Select(async note =>
        {
            for (var round = 0; round < Rounds; round++)
            {
                var text = $"{note}/{round:D3}";
                await GrainsOf(apps[round % members]).GetGrain<INoteGrain>($"{note}").Write(text);
                var states = apps[(round + note) % members].Services.GetRequiredService<GrainStates>();
                var found = await states.FindByPrefix<NoteGrain.Note>("text", $"{note}/").SingleAsync(Cancellation);
                Assert.Equal(text, found.State!.Text);
            }
        }));

        static void Configure(ISiloBuilder silo) =>
            silo.UseGranary().AddGranaryIndex<NoteGrain.Note>("text", static note => note.Text, unique: true);
    }

    private static string?[] Read(IHost app, long revision, params Bytes[] keys)
    {
        var found = new KeyValue?[keys.Length];
        var count = StoreOf(app).Txn().Calls.Local!.TryGet(keys, revision, found);
        return Array.ConvertAll(found[..count], static stored => stored?.Value.ToString());
    }
}
