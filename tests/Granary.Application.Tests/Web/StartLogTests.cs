using Microsoft.Extensions.Logging;

namespace Granary.Application.Tests.Web;

public sealed class StartLogTests : WebTest
{
    [Theory]
    [InlineData("Microsoft", false)]
    [InlineData("Orleans.Streams", true)]
    public async Task The_agents_of_the_queues_log_their_start_only_if_the_application_asks(string category, bool isLogged)
    {
        await Start(silo => silo.UseGranary().ConfigureLogging(
            logging => logging.SetMinimumLevel(LogLevel.Information).AddFilter(category, LogLevel.Information)));

        Assert.Equal(isLogged, Log.CountOf("Created PersistentStreamPulling") > 0);
    }
}
