using Xunit.v3;

[assembly: AssemblyFixture(typeof(Granary.Console.Tests.Browser))]
[assembly: Needs(Need.Chromium, Need.ConsoleBundle)]
[assembly: Parallelization(MaxThreads = 1)]

namespace Granary.Console.Tests;

/// <summary>Debian's browser, shared by all tests.</summary>
public sealed class Browser : IAsyncLifetime
{
    private IPlaywright? _playwright;
    private IBrowser? _browser;

    public async ValueTask InitializeAsync()
    {
        // xUnit creates this fixture even if all tests are left out.
        if (!Needs.IsMet(Need.Chromium))
        {
            return;
        }

        var path = Needs.Use(Need.Chromium);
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
    public Task<IBrowserContext> Window(BrowserNewContextOptions? options = null)
    {
        Needs.Use(Need.Chromium);
        return _browser!.NewContextAsync(options);
    }

    public async ValueTask DisposeAsync()
    {
        if (_browser is not null)
        {
            await _browser.DisposeAsync();
        }

        _playwright?.Dispose();
    }
}
