using Granary.TestSupport;

namespace Granary.Server.Tests.Native;

/// <summary>The setting is too late if anything in a start uses the thread pool before the flags have been read.</summary>
[Trait(Tier.Name, Tier.Native)]
public sealed class WorkerSpinningTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("raft", true)]
    [InlineData("embedded", false)]
    public async Task Only_a_Raft_member_turns_spinning_off(string engine, bool isOff)
    {
        await using var server = TestSupport.Server.NotStarted(Product.Granary, $"--engine={engine}", "--log-level=debug");
        server.Flags.Add($"--listen-peer-urls={server.PeerAddress}");

        await server.StartAgain(Cancellation);

        await Eventually.Holds("the start is logged", () => Task.FromResult(HasLogged("ready to serve")), Generous, Cancellation);
        Assert.Equal(isOff, HasLogged("do not spin"));

        bool HasLogged(string text) => server.Log.Contains(text, StringComparison.Ordinal);
    }
}
