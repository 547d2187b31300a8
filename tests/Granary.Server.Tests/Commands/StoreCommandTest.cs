using Granary.Protos.Admin;
using Granary.TestSupport;

namespace Granary.Server.Tests.Commands;

/// <summary>Runs <c>granary store</c> and etcdctl against the processes of a Raft cluster.</summary>
public abstract class StoreCommandTest : IAsyncDisposable
{
    private protected static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private protected StoreCluster Cluster { get; } = new(new RaftGroup(Product.Granary, "--election-timeout=2000", "--bcrypt-cost=4"));

    private protected TestSupport.Server First => Cluster.Group.Servers[0];

    private protected string Endpoints => $"--endpoints={string.Join(',', Cluster.Group.Servers.Select(static server => server.Address))}";

    public async ValueTask DisposeAsync()
    {
        await Cluster.Group.DisposeAsync();
        Cluster.Dispose();
        GC.SuppressFinalize(this);
    }

    private protected static void Expect(int exitCode, string text, Tool run)
    {
        TestContext.Current.TestOutputHelper?.WriteLine(run.All);
        Assert.True(run.ExitCode == exitCode && run.All.Contains(text, StringComparison.Ordinal), $"Expected \"{text}\", but got {run}");
    }

    private protected Task<Tool> Store(string words, params string[] more) =>
        Tool.Granary(Cancellation, ["store", .. words.Split(' '), .. more, Endpoints]);

    private protected Task<Tool> Create(string store, params string[] more) =>
        Store($"create {store} --port {Cluster.PortOf(store)}", more);

    private protected Task<Tool> Etcdctl(string store, string words)
    {
        var endpoint = Cluster.EndpointOf(store, Cluster.Group.Servers.First(static server => server.IsRunning));
        string[] arguments = ["--endpoints", endpoint, "--dial-timeout=30s", "--command-timeout=30s", .. words.Split(' ')];
        return Tool.End(Tool.Start(EtcdBinaries.Etcdctl, arguments), Cancellation);
    }

    private protected Task<StoreStatus> StatusOf(string store) => Cluster.Await(store, static _ => true, Cancellation);
}
