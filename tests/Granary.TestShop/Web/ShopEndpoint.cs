using System.Globalization;
using Granary.Orleans;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Streams;

namespace Granary.TestShop.Web;

/// <summary>Serves <c>POST /ACTION/KEY/ITEM</c>. The response is the result, or the error with status 500.</summary>
internal static class ShopEndpoint
{
    public static async Task<IResult> Respond(string action, string key, string? item, IClusterClient orleans)
    {
        try
        {
            return Results.Text($"{await Call(action, key, item ?? "", orleans)}");
        }
        catch (Exception exception)
        {
            return Results.Text($"{exception.GetBaseException().GetType().Name}: {exception.Message}", statusCode: 500);
        }
    }

    private static async Task<object> Call(string action, string key, string item, IClusterClient orleans)
    {
        var cart = orleans.GetGrain<ICartGrain>(key);
        var prices = orleans.GetGrain<IPriceListGrain>(key);
        var services = orleans.ServiceProvider;
        return action switch
        {
            "add" => await cart.Add(),
            "add-unsaved" => await cart.AddUnsaved(),
            "count" => await cart.Count(),
            "clear" => await cart.Clear(),
            "attach" => await cart.Attach(),
            "remind" => await cart.Remind(),
            "describe" => await cart.Describe(),
            "follow" => await prices.Follow(),
            "following" => await prices.Describe(),
            "rewind" => await prices.Rewind(),
            "unfollow" => await prices.Unfollow(),
            "publish" => await Done(Parcels(orleans, key).OnNextAsync(int.Parse(item, CultureInfo.InvariantCulture))),
            "parcels" => await orleans.GetGrain<IParcelGrain>(key).Count(),
            "subscribe" => await Done(orleans.GetGrain<ICourierGrain>(key).Subscribe()),
            "dispatch" => await Done(orleans.GetGrain<ICourierGrain>(key).Dispatch(item)),
            "dead-letters" => await List(services.GetRequiredService<DeadLetters>()),
            "register" => await Done(Register(orleans.GetGrain<ICustomerGrain>(key), item.Split(','))),
            "find" => await Find(services.GetRequiredService<GrainStates>(), index: key, item),
            "finish-move" => await Done(services.GetRequiredService<GranaryMove>().FinishAsync()),
            "exhaust" => await MemoryHog.Run(way: key),
            _ => throw new ArgumentException($"There is no action '{action}'."),
        };
    }

    private static async Task<string> Done(Task call)
    {
        await call;
        return "";
    }

    private static IAsyncStream<int> Parcels(IClusterClient orleans, string key) =>
        orleans.GetStreamProvider(GranaryQueueStreams.ProviderName).GetStream<int>(ParcelGrain.Namespace, key);

    private static Task Register(ICustomerGrain customer, string[] fields) => customer.Register(email: fields[0], tags: fields[1..]);

    private static async Task<string> Find(GrainStates states, string index, string value) =>
        string.Join(' ', await states.Find<Customer>(index, value).Select(static customer => customer.GrainId.Key).ToListAsync());

    private static async Task<string> List(DeadLetters letters) =>
        string.Join("; ", await letters.ListAsync().Select(Describe).ToListAsync());

    private static string Describe(DeadLetter letter) => $"dead letter {letter.Id} of {letter.StreamId}, subscription " +
        $"{letter.SubscriptionId}, at {letter.FailedAt:O}: {string.Join(' ', letter.GetItems<object>())}";
}
