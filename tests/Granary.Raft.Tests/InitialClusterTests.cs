using Granary.Replication.Engines;

namespace Granary.Raft.Tests;

public sealed class InitialClusterTests
{
    [Theory]
    [InlineData("http://[::1]:2380", "http://[0:0:0:0:0:0:0:0001]:2380")]
    [InlineData("http://[2001:DB8::A]:2380", "http://[2001:0db8:0::a]:2380")]
    [InlineData("http://[::ffff:192.0.2.1]:2380", "http://192.0.2.1:2380")]
    [InlineData("http://LocalHost:2380", "http://127.0.0.1:02380/")]
    [InlineData("HTTPS://A.Example.:443", "https://a.example")]
    public void Two_spellings_are_one_URL(string first, string second)
    {
        Assert.Null(Parse($"a={first}").ErrorOf("a", [second]));
        Assert.Contains(
            "occurs twice", Assert.Throws<FormatException>(() => Parse($"a={first},b={second}")).Message, StringComparison.Ordinal);
        Assert.Equal([first, second], Assert.Single(Parse($"a={first},a={second}").Members).Urls);
    }

    [Theory]
    [InlineData("https://[::1]:2380")]
    [InlineData("http://[::1]:2381")]
    [InlineData("http://[::2]:2380")]
    public void Another_scheme_port_or_host_is_another_URL(string advertised) =>
        Assert.Contains("but missing from", Parse("a=http://[::1]:2380").ErrorOf("a", [advertised]), StringComparison.Ordinal);

    private static InitialCluster Parse(string text) => InitialCluster.Parse(text, static url => url);
}
