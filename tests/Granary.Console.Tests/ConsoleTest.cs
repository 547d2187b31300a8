using System.Collections.Concurrent;
using System.Text;

namespace Granary.Console.Tests;

/// <summary>
/// One server and pages of its console. At the end, no page may have logged an error or a content security policy violation.
/// A test that fails shows the server's log.
/// </summary>
public abstract class ConsoleTest(Browser browser) : IAsyncLifetime
{
    private readonly ConcurrentQueue<string> _complaints = new();
    private readonly List<IBrowserContext> _windows = [];
    private Server? _server;
    private GranaryClient? _client;
    private Daemon? _companion;

    private protected static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private protected static BrowserNewContextOptions Laptop => new() { ViewportSize = new ViewportSize { Width = 1366, Height = 768 } };

    private protected Server Server => _server!;

    private protected GranaryClient Client => _client!;

    // Whether a message is one that the browser logs when a server is down or going down.
    private protected static bool IsOfLostServer(string complaint) =>
        complaint.Contains("net::ERR_CONNECTION_", StringComparison.Ordinal)
        || complaint.Contains("net::ERR_SOCKET_NOT_CONNECTED", StringComparison.Ordinal)
        || complaint.Contains("net::ERR_EMPTY_RESPONSE", StringComparison.Ordinal)
        || complaint.Contains("net::ERR_INCOMPLETE_CHUNKED_ENCODING", StringComparison.Ordinal);

    /// <summary>Whether this test expects a browser message.</summary>
    private protected virtual bool Expects(string complaint) => false;

    private protected virtual string[] Flags => ["--engine", "memory"];

    /// <summary>A program that embeds the server, or null for the server under test.</summary>
    private protected virtual string? Program => null;

    public async ValueTask InitializeAsync()
    {
        _server = Server.NotStarted(Product.Granary, Flags);
        _server.Program = Program;
        _companion = await StartCompanion();
        await _server.StartAgain(Cancellation);
        _client = new GranaryClient(_server.Address);
    }

    /// <summary>Starts a program that needs the server's address, and must run before the server does.</summary>
    private protected virtual Task<Daemon?> StartCompanion() => Task.FromResult<Daemon?>(null);

    /// <summary>Opens a page in its own browser context.</summary>
    /// <param name="view">The URL fragment after /console/.</param>
    /// <param name="options">The browser context's options.</param>
    private protected async Task<IPage> Open(string view, BrowserNewContextOptions? options = null)
    {
        var page = await Blank(options);
        await page.GotoAsync(AddressOf(view));
        return page;
    }

    private protected string AddressOf(string view) => $"{Server.Address}/console/{view}";

    /// <summary>Opens an empty page in its own browser context, with an empty cache.</summary>
    private protected async Task<IPage> Blank(BrowserNewContextOptions? options = null)
    {
        var window = await browser.Window(options);
        _windows.Add(window);
        window.SetDefaultTimeout((float)Generous.TotalMilliseconds);

        // Also listens to pages that a page opens.
        window.Page += (_, page) => Listen(page);
        return await window.NewPageAsync();
    }

    private void Listen(IPage page)
    {
        page.PageError += (_, error) => _complaints.Enqueue(error);
        page.Console += (_, message) =>
        {
            if (message.Type is "error" or "warning")
            {
                _complaints.Enqueue(message.Text);
            }
        };
    }

    private protected async Task Put(params (string Key, string Value)[] pairs)
    {
        await Parallel.ForEachAsync(
            pairs.Chunk(100), new ParallelOptions { MaxDegreeOfParallelism = 8, CancellationToken = Cancellation }, async (chunk, stop) =>
            await Client.Txn().Then([.. chunk.Select(static pair => Op.Put(pair.Key, pair.Value))]).CommitAsync(stop));
    }

    /// <summary>
    /// Creates the users root (password roots) and ann (password anns, may read app/ and single), and enables authentication.
    /// </summary>
    private protected async Task Users()
    {
        foreach (var command in (string[])
        [
            "user add root:roots", "user grant-role root root", "user add ann:anns", "role add readers", "user grant-role ann readers",
            "role grant-permission readers read app/ --prefix", "role grant-permission readers read single", "auth enable",
        ])
        {
            var done = await Tool.Etcdctl(Server, Cancellation, command.Split(' '));
            Assert.True(done.ExitCode == 0, done.All);
        }
    }

    private protected static async Task SignIn(IPage page, string name, string password)
    {
        await Dialog(page).GetByLabel("User").FillAsync(name);
        await Dialog(page).GetByLabel("Password").FillAsync(password);
        await Button(Dialog(page), "Sign in").ClickAsync();
    }

    private protected static ILocator Row(IPage page, string name) => page.GetByRole(AriaRole.Treeitem).Filter(new LocatorFilterOptions { HasText = name }).First;

    private protected static ILocator Button(ILocator place, string name) => place.GetByRole(AriaRole.Button, new LocatorGetByRoleOptions { Name = name, Exact = true });

    private protected static ILocator Button(IPage page, string name) => page.GetByRole(AriaRole.Button, new PageGetByRoleOptions { Name = name, Exact = true });

    private protected static ILocator GrainDashboard(IPage page) => page.GetByRole(AriaRole.Link, new PageGetByRoleOptions { Name = "Orleans dashboard" });

    private protected static ILocator Dialog(IPage page) => page.GetByRole(AriaRole.Dialog);

    private protected static string Base64(string text) => Convert.ToBase64String(Encoding.UTF8.GetBytes(text));

    public async ValueTask DisposeAsync()
    {
        foreach (var window in _windows)
        {
            await window.DisposeAsync();
        }

        if (_client is not null)
        {
            await _client.DisposeAsync();
        }

        if (_companion is not null)
        {
            await _companion.DisposeAsync();
        }

        if (_server is not null)
        {
            await FailureOutput.DisposeAndShow(_server, () => _server.Log);
        }

        GC.SuppressFinalize(this);
        Assert.DoesNotContain(_complaints, complaint => !Expects(complaint));
    }
}
