using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;

namespace Granary.Client.Tests;

/// <summary>A client's options from a connection string or a configuration section.</summary>
public sealed class SettingsTests
{
    [Theory]
    [InlineData("http://a:1, http://b:2;username=app;Password=\"se;cr=et\";CallTimeout=2.5")]
    [InlineData(" CallTimeout = 00:00:02.5 ; Endpoints=http://a:1,http://b:2; UserName=app; Password='se;cr=et';")]
    public void A_connection_string_sets_the_options(string text) => AssertOptions(new ServiceCollection().AddGranaryClient(text));

    [Theory]
    [InlineData("Granary:Endpoints:0=http://a:1|Granary:Endpoints:1=http://b:2|Granary:UserName=app")]
    [InlineData("Granary:ConnectionString=http://a:1,http://b:2;UserName=app")]
    [InlineData("Granary:ConnectionString=http://old:1;UserName=app|Granary:Endpoints=http://a:1,http://b:2")]
    [InlineData("Granary=http://a:1,http://b:2;UserName=app")]
    public void A_section_sets_the_options(string settings)
    {
        var pairs = $"{settings}|Granary:Password=se;cr=et|Granary:CallTimeout=2.5".Split('|').Select(static pair => pair.Split('=', 2));
        var configuration = new ConfigurationBuilder().AddInMemoryCollection(pairs.ToDictionary(static pair => pair[0], static pair => (string?)pair[1])).Build();
        AssertOptions(new ServiceCollection().AddGranaryClient(configuration.GetSection("Granary")));
    }

    [Theory]
    [InlineData("http://a:1;Password=x;hunter2=y", "is unknown")]
    [InlineData("http://a:1;Password=x;hunter2", "malformed")]
    [InlineData("Endpoints=http://a:1 Password=hunter2", "settings by semicolons")]
    [InlineData("http://me:hunter2@a:1", "cannot contain credentials")]
    [InlineData("http://a:1;CallTimeout=hunter2", "number of seconds")]
    [InlineData("http://a:1;CaFile=/dev/null", "no certificate")]
    public void An_invalid_connection_string_is_explained_without_repeating_it(string text, string explanation)
    {
        var message = Assert.Throws<ArgumentException>(() => new GranaryClientOptions().UseConnectionString(text)).Message;
        Assert.Contains(explanation, message, StringComparison.Ordinal);
        Assert.DoesNotContain("hunter2", message, StringComparison.Ordinal);
    }

    private static void AssertOptions(IServiceCollection services)
    {
        using var provider = services.BuildServiceProvider();
        var options = provider.GetRequiredService<IOptions<GranaryClientOptions>>().Value;
        Assert.Equal(["http://a:1", "http://b:2"], options.Endpoints);
        Assert.Equal(("app", "se;cr=et", TimeSpan.FromSeconds(2.5)), (options.UserName, options.Password, options.CallTimeout));
    }
}
