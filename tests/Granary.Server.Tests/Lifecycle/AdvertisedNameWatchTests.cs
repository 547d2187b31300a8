using System.Net;
using Granary.Hosting.Lifetime;
using Granary.Hosting.Membership;
using Granary.Settings;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;

namespace Granary.Server.Tests.Lifecycle;

/// <summary>Which DNS answers for its own name restart a member.</summary>
public sealed class AdvertisedNameWatchTests
{
    // Each digit N is one answer, 127.0.0.N. The silo's address is 127.0.0.1.
    [Theory]
    [InlineData("127.0.0.1", "121", false)]
    [InlineData("127.0.0.1", "2222222222221222222222222", false)]
    [InlineData("127.0.0.1", "2222222222222", true)]
    [InlineData("127.0.0.2", "2", true)]
    [InlineData("0.0.0.0", "2", true)]
    public async Task Another_address_counts_after_a_minute_unless_the_member_listens_on_it(string listen, string answers, bool restarts)
    {
        var url = ListenUrl.Parse($"http://{listen}:2380");
        var options = new ServerOptions { ListenPeerUrls = [url], InitialAdvertisePeerUrls = ["http://member.test:2380"] };
        var (time, restart, pending) = (new FakeTimeProvider(), new ServerRestart(NullLogger.Instance), new Queue<char>(answers));
        var watch = new AdvertisedNameWatch(options, new PeerEndpoint(url.EndPoint!, IPEndPoint.Parse("127.0.0.1:2380")), restart, time)
        {
            Resolve = _ => Task.FromResult<IPAddress[]>([IPAddress.Parse($"127.0.0.{pending.Dequeue()}")]),
        };

        await watch.StartAsync(TestContext.Current.CancellationToken);
        time.Advance(answers.Length * TimeSpan.FromSeconds(5));
        await watch.StopAsync(TestContext.Current.CancellationToken);

        Assert.Empty(pending);
        Assert.Equal(restarts, restart.IsRequested);
    }
}
