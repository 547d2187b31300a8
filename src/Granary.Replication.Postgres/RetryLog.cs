using Granary.Replication.Roles;
using Microsoft.Extensions.Logging;

namespace Granary.Replication.Postgres;

/// <summary>Logs the failures of one retry loop: the first immediately, then one every five seconds. It is not thread-safe.</summary>
public sealed partial class RetryLog(PostgresDatabase database, ILogger logger)
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(5);

    private readonly LastTime _logged = new();

    public void Failed(Exception exception)
    {
        if (!_logged.IsWithin(Interval))
        {
            _logged.Note();
            LogRetry(logger, database.Place, PostgresErrors.Describe(exception));
        }
    }

    [LoggerMessage(22, LogLevel.Warning, "A request to {Place} failed and will be retried: {Reason}")]
    private static partial void LogRetry(ILogger logger, string place, string reason);
}
