using Granary.Client;
using Granary.Orleans;
using Microsoft.Extensions.DependencyInjection;

namespace Granary.Application.Tests.Web;

public sealed class QueryCostTests : WebTest
{
    [Fact]
    public async Task Queries_of_an_embedded_store_write_nothing_after_other_keys_have_changed()
    {
        const int Queries = 100;
        var app = await Start(static silo => silo.UseGranary().AddGranaryIndex<NoteGrain.Note>("text", static note => note.Text));
        await GrainsOf(app).GetGrain<INoteGrain>("a").Write("abc");
        var query = app.Services.GetRequiredService<GrainStates>().Find<NoteGrain.Note>("text", "abc");
        await query.SingleAsync(Cancellation);
        var before = await CountMarks();

        for (var i = 0; i < Queries; i++)
        {
            await StoreOf(app).PutAsync("other", "", cancellationToken: Cancellation);
            await query.SingleAsync(Cancellation);
        }

        // The index's maintenance puts a few.
        Assert.InRange(await CountMarks() - before, 0, Queries / 4);

        async Task<long> CountMarks() => (await StoreOf(app).GetAsync("orleans/default/storage/!indexed", Cancellation))!.Version;
    }
}
