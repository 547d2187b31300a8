using Xunit.v3;

[assembly: AssemblyFixture(typeof(Granary.Console.Tests.Browser))]
[assembly: Parallelization(MaxThreads = 1)]

namespace Granary.Console.Tests;

/// <summary>Debian's browser, shared by all tests.</summary>
public sealed class Browser : IAsyncLifetime
{
    private IPlaywright? _playwright;
    private IBrowser? _browser;

    public async ValueTask InitializeAsync()
    {
        var path = await Repository.Tool("get-chromium", CancellationToken.None);
        Assertions.SetDefaultExpectTimeout(60_000);
        _playwright = await Playwright.CreateAsync();
        _browser = await _playwright.Chromium.LaunchAsync(new BrowserTypeLaunchOptions
        {
            ExecutablePath = path,
            // The browser's sandbox does not run as root, and it loads only our own pages here.
            Args = Environment.UserName == "root" ? ["--no-sandbox"] : [],
        });
    }

    /// <summary>Opens an isolated browser context, as for another user.</summary>
    public Task<IBrowserContext> Window(BrowserNewContextOptions? options = null) => _browser!.NewContextAsync(options);

    public async ValueTask DisposeAsync()
    {
        if (_browser is not null)
        {
            await _browser.DisposeAsync();
        }

        _playwright?.Dispose();
    }
}
