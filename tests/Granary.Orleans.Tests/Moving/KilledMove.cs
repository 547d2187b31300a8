using System.Diagnostics;
using System.Globalization;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using static Granary.Orleans.Tests.ComparedStores;
using static Granary.Orleans.Tests.Moving.MovingApplication;

namespace Granary.Orleans.Tests.Moving;

/// <summary>A silo process that kills itself as soon as it has changed either store. So each run gets one step further.</summary>
/// <remarks>It compares the stores after each call to Granary, and at each log message of the move.</remarks>
internal sealed class KilledMove(MovingApplication application) : ILoggerProvider, ILogger
{
    private static readonly AsyncLocal<bool> IsComparing = new();
    private static readonly string[] KeysOfEachStart = ["/membership/", "/move/lock", "/move/returning/"];

    private readonly GranaryClient _store = new(application.Store);
    private List<string> _initial = [];

    public static string[] Arguments(MovingApplication application, Stage stage, int port) =>
        ["move", $"{application.Old.Kind}", application.Old.Connection, application.Store, application.Service, $"{stage}", $"{port}"];

    public static async Task<int> Run(string[] arguments)
    {
        // The comparisons block their threads.
        ThreadPool.SetMinThreads(workerThreads: 64, completionPortThreads: 4);
        var application = new MovingApplication(new OldDatabase(Enum.Parse<Kind>(arguments[0]), arguments[1]), arguments[2], arguments[3]);
        using var move = new KilledMove(application);
        await move.Run(Enum.Parse<Stage>(arguments[4]), int.Parse(arguments[5], CultureInfo.InvariantCulture));
        return 0;
    }

    public ILogger CreateLogger(string categoryName) =>
        categoryName.StartsWith("Granary.Orleans.Moving", StringComparison.Ordinal) ? this : application.Log;

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => null;

    public bool IsEnabled(LogLevel logLevel) => true;

    public void Log<TState>(
        LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter) =>
        DieIfChanged();

    public void Dispose() => _store.Dispose();

    // Each of these steps can be repeated.
    private static async Task Serve(RunningSilo silo)
    {
        var changed = await silo.Counter("changed").Value();
        Assert.InRange(changed, 1, 2);
        await (changed == 1 ? silo.Counter("changed").Add(1) : Task.CompletedTask);
        await silo.Counter("cleared").Clear();
        var reminded = await silo.RemindedKeys();
        await (reminded.Contains("ended") ? silo.Reminded("ended").End() : Task.CompletedTask);
        await (reminded.Contains("begun") ? Task.CompletedTask : silo.Reminded("begun").Begin(TimeSpan.FromHours(1)));
    }

    private async Task Run(Stage stage, int port)
    {
        _initial = await ReadStores();
        using var listener = new ActivityListener
        {
            ShouldListenTo = static source => source.Name == "Granary.Client",
            Sample = static (ref _) => ActivitySamplingResult.AllData,
            ActivityStopped = _ => DieIfChanged(),
        };
        ActivitySource.AddActivityListener(listener);
        var host = application.Build(stage, port, silo => silo.Services.AddSingleton<ILoggerProvider>(this));
        await using var silo = new RunningSilo(host);
        await host.StartAsync();
        await (stage == Stage.In ? Serve(silo) : Task.CompletedTask);
    }

    private void DieIfChanged()
    {
        if (!IsComparing.Value && !Task.Run(ReadStores).GetAwaiter().GetResult().SequenceEqual(_initial))
        {
            Process.GetCurrentProcess().Kill();
        }
    }

    private async Task<List<string>> ReadStores()
    {
        IsComparing.Value = true;
        var own = (await _store.RangeAsync(KeyRange.Prefix(application.Prefix))).KeyValues.Select(static one => $"{one.Key} {one.Value}");
        var data = own.Where(static row => !Array.Exists(KeysOfEachStart, row.Contains));
        return [.. data, .. await application.Old.Dump(withMembership: false)];
    }
}
