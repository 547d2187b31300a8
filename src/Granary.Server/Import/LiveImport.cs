using Granary.Client;
using Granary.Mvcc.Keys;
using Granary.Server.Commands;
using Grpc.Core;
using KeyRange = Granary.Mvcc.Keys.KeyRange;

namespace Granary.Server.Import;

/// <summary>
/// Runs an import into a running server, and recovers from its failures. It copies the differences first, so an interrupted run resumes where it stopped, and then
/// mirrors changes. Whenever the target may have missed something, it copies the differences again.
/// </summary>
internal sealed class LiveImport
{
    private const string LeaseExpired = "a lease has expired in the target but not in the source";

    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(1);

    private readonly RemoteServer _source;
    private readonly RemoteServer _target;
    private readonly LiveImportOptions _options;
    private readonly TargetLeases _leases;
    private readonly TargetWriter _writer;
    private readonly DifferenceCopy _copy;
    private readonly ChangeMirror _mirror;
    private readonly TimeProvider _time;

    public LiveImport(RemoteServer source, RemoteServer target, LiveImportOptions options, TimeProvider time)
    {
        _source = source;
        _target = target;
        _options = options;
        _leases = new TargetLeases(source, target, time);
        _writer = new TargetWriter(target, _leases);
        _copy = new DifferenceCopy(source, target, _writer, _leases, options);
        _mirror = new ChangeMirror(source, options.Keys, _writer, time);
        _time = time;
    }

    /// <summary>Returns after the copy or, when following, when interrupted. The target then has everything up to the reported revision.</summary>
    public async Task<int> Run(bool follow, CancellationToken cancellationToken)
    {
        await DistinctStores.Require(_source, _target, _options.Keys.Start, cancellationToken);
        if (_options.BumpRevision > 0)
        {
            _copy.RewritesThrough = await TargetRevision.Raise(_source, _target, _options, cancellationToken);
        }

        _mirror.Revision = await Copy(cancellationToken);
        if (!follow)
        {
            return 0;
        }

        Console.Error.WriteLine($"granary: following {_source.Address}; press Ctrl+C to stop");
        try
        {
            while (true)
            {
                var isCompacted = await Mirror(cancellationToken);

                // The target may have lost leases and their keys meanwhile, which the comparison finds. The watch delivers the deletions in between.
                var copied = await CopyWithRetries(cancellationToken);
                if (isCompacted)
                {
                    _mirror.Revision = copied;
                    Console.Error.WriteLine(
                        "granary: the source has compacted changes that were not yet copied; keys that they deleted remain in the target, and --delete removes them");
                }
            }
        }
        catch (Exception exception) when (cancellationToken.IsCancellationRequested && exception is OperationCanceledException or GranaryException)
        {
            await _mirror.SkipUnrelatedRevisions();
            var part = _options.Keys == KeyRange.All ? "all" : $"the prefix {KeyText.Quoted(_options.Keys.Start)}";
            Console.Error.WriteLine($"granary: the target has {part} of {_source.Address} up to revision {_mirror.Revision}");
            return 0;
        }
    }

    /// <summary>Mirrors changes until a new comparison is needed. Returns whether the source has compacted changes that were not yet applied.</summary>
    private async Task<bool> Mirror(CancellationToken cancellationToken)
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var renewing = _leases.KeepAlive(expired: stop.Cancel, stop.Token);
        try
        {
            await _mirror.Run(stop.Token);
        }
        catch (SourceCompactedException)
        {
            return true;
        }
        catch (Exception exception) when (exception is LeaseExpiredException
            || (exception is OperationCanceledException or GranaryException && stop.IsCancellationRequested && !cancellationToken.IsCancellationRequested))
        {
            // A write or a renewal has found that a lease expired in the target.
        }
        catch (GranaryException exception) when ((ConnectionFailure.IsTransient(exception) || exception.StatusCode == StatusCode.PermissionDenied) && !cancellationToken.IsCancellationRequested)
        {
            // etcd reports an expired token on a watch as a denied permission. If the permission is really missing, the next comparison fails.
            Console.Error.WriteLine($"granary: {exception.Message}; trying again");
            await Task.Delay(RetryInterval, _time, cancellationToken);
        }
        finally
        {
            await stop.CancelAsync();
            await renewing;
        }

        return false;
    }

    /// <summary>Like <see cref="Copy"/>, but waits without limit for a server that is unavailable.</summary>
    private async Task<long> CopyWithRetries(CancellationToken cancellationToken)
    {
        while (true)
        {
            try
            {
                return await Copy(cancellationToken);
            }
            catch (GranaryException exception) when (ConnectionFailure.IsTransient(exception) && !cancellationToken.IsCancellationRequested)
            {
                await Task.Delay(RetryInterval, _time, cancellationToken);
            }
        }
    }

    /// <summary>Copies the differences until one pass is complete, and returns its revision. It renews the target's leases, because a pass may outlast their TTL.</summary>
    private async Task<long> Copy(CancellationToken cancellationToken)
    {
        while (true)
        {
            _writer.Clear();
            _leases.Clear();
            using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
            string? failure = null;
            var renewing = _leases.KeepAlive(expired: () => failure = LeaseExpired, stop.Token);
            var revision = 0L;
            try
            {
                revision = await _copy.Run(cancellationToken);
            }
            catch (LeaseExpiredException)
            {
                failure = LeaseExpired;
            }
            catch (GranaryException exception) when (exception.StatusCode == StatusCode.OutOfRange)
            {
                failure = "the source has compacted the revision that was copied";
            }
            finally
            {
                await stop.CancelAsync();
                await renewing;
            }

            if (failure is null)
            {
                return revision;
            }

            Console.Error.WriteLine($"granary: {failure}; comparing again");
            await Task.Delay(RetryInterval, _time, cancellationToken);
        }
    }
}
