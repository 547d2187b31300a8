namespace Granary.Replication.Postgres;

/// <summary>Asks the database whether a term is still current.</summary>
/// <remarks>
/// A plain SELECT would also succeed on a former primary whose standby has been promoted. The row lock makes this a transaction that a
/// synchronous standby must acknowledge, but unlike a heartbeat it leaves no row version behind.
/// </remarks>
internal sealed class TermCheck(PostgresDatabase database, LeadershipRow term, TimeSpan retryInterval) : IDisposable
{
    private readonly string _sql =
        $"SELECT 1 FROM {database.Leadership} WHERE term = $1 AND leader_id = $2 AND NOT is_released FOR NO KEY UPDATE";

    // A check that has timed out may still be using its session when the next one starts.
    private PostgresSession? _idle;
    private volatile bool _isDisposed;

    public async Task<bool> Run(CancellationToken cancellationToken)
    {
        while (!_isDisposed)
        {
            if (await Task.Run(TryInvoke, cancellationToken).WaitAsync(cancellationToken) is { } isCurrent)
            {
                return isCurrent;
            }

            await Task.Delay(retryInterval, cancellationToken);
        }

        return false;
    }

    public void Dispose()
    {
        _isDisposed = true;
        Interlocked.Exchange(ref _idle, null)?.Dispose();
    }

    private bool? TryInvoke()
    {
        var session = Interlocked.Exchange(ref _idle, null);
        try
        {
            session ??= database.Connect();
            var select = session.Sql(_sql, term.Term, term.LeaderId) with { IsFrequent = true };
            var isCurrent = session.Durably(select.TimeoutSeconds, () => select.Rows(static _ => true).Count > 0);
            session = Interlocked.Exchange(ref _idle, session);
            return isCurrent;
        }
        catch (Exception)
        {
            // The heartbeat reports the failure, and ends the term if it is permanent.
            return null;
        }
        finally
        {
            session?.Dispose();
            if (_isDisposed)
            {
                Dispose();
            }
        }
    }
}
