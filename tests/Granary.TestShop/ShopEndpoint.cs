using System.Net;
using System.Text;
using Microsoft.Extensions.Hosting;

namespace Granary.TestShop;

/// <summary>Serves <c>POST /ACTION/CART</c>. The response is the result, or the error with status 500.</summary>
/// <param name="drain">How long its stop takes.</param>
internal sealed class ShopEndpoint(string url, TimeSpan drain, IGrainFactory grains) : BackgroundService
{
    private readonly HttpListener _listener = new() { Prefixes = { url } };

    public override Task StartAsync(CancellationToken cancellationToken)
    {
        _listener.Start();
        return base.StartAsync(cancellationToken);
    }

    public override async Task StopAsync(CancellationToken cancellationToken)
    {
        await Task.Delay(drain, cancellationToken);
        await base.StopAsync(cancellationToken);
    }

    public override void Dispose()
    {
        _listener.Close();
        base.Dispose();
    }

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        while (true)
        {
            _ = Respond(await _listener.GetContextAsync().WaitAsync(stoppingToken));
        }
    }

    private async Task Respond(HttpListenerContext http)
    {
        string body;
        try
        {
            var path = http.Request.Url!.AbsolutePath.Split('/');
            body = $"{await Call(path[1], path[2], grains)}";
        }
        catch (Exception exception)
        {
            http.Response.StatusCode = 500;
            body = Describe(exception);
        }

        http.Response.Close(Encoding.UTF8.GetBytes(body), willBlock: false);
    }

    public static string Describe(Exception exception) => $"{exception.GetBaseException().GetType().Name}: {exception.Message}";

    public static async Task<object> Call(string action, string key, IGrainFactory grains)
    {
        var cart = grains.GetGrain<ICartGrain>(key);
        var prices = grains.GetGrain<IPriceListGrain>(key);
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
            "exhaust" => await MemoryHog.Run(way: key),
            _ => throw new ArgumentException($"There is no action '{action}'."),
        };
    }
}
