using System.Reflection;

namespace Granary.Samples.Tests;

/// <summary>A sample as a user runs it: in its own process, with the server's address as an argument.</summary>
internal sealed class Sample : IAsyncDisposable
{
    private readonly Daemon _process;

    private Sample(Daemon process, Uri address)
    {
        _process = process;
        Http = new HttpClient { BaseAddress = address };
    }

    /// <summary>A client for the sample's HTTP endpoints.</summary>
    public HttpClient Http { get; }

    /// <summary>The sample's recent output.</summary>
    public IReadOnlyCollection<string> Lines => _process.Lines;

    /// <param name="name">The sample's name.</param>
    /// <param name="server">The server that the sample uses.</param>
    /// <param name="arguments">Additional arguments.</param>
    public static Sample Start(string name, Server server, params string[] arguments)
    {
        var address = $"http://127.0.0.1:{LoopbackPorts.Take()}";
        return Run(name, address, ["--granary", server.Address, "--urls", address, .. arguments]);
    }

    /// <param name="name">The sample's name.</param>
    /// <param name="address">The sample's HTTP address.</param>
    /// <param name="arguments">All arguments.</param>
    public static Sample Run(string name, string address, params string[] arguments)
    {
        var program = Path.Combine(Metadata("Samples"), name, Metadata("Output"), $"{name}.dll");
        return new Sample(new Daemon(Tool.Start("dotnet", [program, .. arguments])), new Uri(address));
    }

    /// <summary>Returns the response body, retrying while the sample is starting.</summary>
    public async Task<string> Get(string path, CancellationToken cancellationToken)
    {
        string? answer = null;
        await Eventually.Holds(
            $"{path} is answered",
            async () =>
            {
                Assert.False(_process.HasExited, string.Join('\n', Lines));
                try
                {
                    answer = await Http.GetStringAsync(new Uri(path, UriKind.Relative), cancellationToken);
                    return true;
                }
                catch (HttpRequestException)
                {
                    return false;
                }
            },
            Extended,
            cancellationToken);
        return answer!;
    }

    /// <summary>Stops the sample gracefully, as an operator would.</summary>
    public async Task Stop(CancellationToken cancellationToken)
    {
        var exitCode = await _process.Stop(cancellationToken);
        Assert.True(exitCode == 0, string.Join('\n', Lines));
    }

    public Task Kill(CancellationToken cancellationToken) => _process.Kill(cancellationToken);

    public ValueTask DisposeAsync()
    {
        Http.Dispose();
        return _process.DisposeAsync();
    }

    private static string Metadata(string key) =>
        typeof(Sample).Assembly.GetCustomAttributes<AssemblyMetadataAttribute>().Single(one => one.Key == key).Value!;
}
