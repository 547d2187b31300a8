using Granary.Log.Segments;
using Granary.Replication.Migrations;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Time.Testing;

namespace Granary.Upgrade.Tests;

/// <summary>Runs a migration in this process and calls back at each step: every log message, and every directory sync, which follows each rename.</summary>
/// <param name="onStep">Receives the message, or "sync" and the directory's name.</param>
internal sealed class MigrationObserver(Action<string> onStep) : ILogger, ILogFiles
{
    public void Run(DataCopy data, CancellationToken cancellationToken)
    {
        // The clock advances with each reading, so progress is reported within the phases however fast the machine is.
        var time = new FakeTimeProvider { AutoAdvanceAmount = TimeSpan.FromSeconds(1) };
        DataMigration.Run(data.Migration with { Files = this, Time = time }, this, cancellationToken);
    }

    public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter) =>
        onStep(formatter(state, exception));

    public void SyncDirectory(string directory) => onStep($"sync {Path.GetFileName(directory)}");

    public bool IsEnabled(LogLevel logLevel) => true;

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => null;

    public ILogFile Open(string path) => DiskLogFiles.Instance.Open(path);

    public ILogFile Create(string path, long bytes) => throw new InvalidOperationException("A migration must not create log files.");

    public void Rename(string path, string newPath) => throw new InvalidOperationException("A migration must not rename log files.");

    public void Delete(string path) => throw new InvalidOperationException("A migration must not delete log files.");
}
