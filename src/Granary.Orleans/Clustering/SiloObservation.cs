using System.Net.Sockets;
using Orleans;
using Orleans.Runtime;

namespace Granary.Orleans.Clustering;

/// <summary>Measures how long an unreachable silo has refused connections, and has ignored a challenge. Its owner polls it.</summary>
internal sealed class SiloObservation(SiloAddress silo, SiloChallenges challenges, TimeProvider time)
{
    public static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(250);

    // If this silo has paused for longer, the port may have accepted connections meanwhile.
    private static readonly TimeSpan MaxGap = TimeSpan.FromSeconds(2);

    // Windows reports a refusal only after two retries, in about two seconds.
    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(3);

    private readonly long _startedAt = time.GetTimestamp();
    private (long First, long Last)? _refusals;

    // It runs in the background, so that an outage of the store does not interrupt the connection attempts.
    private Task<(long Revision, long StartedAt)?>? _challenge;

    /// <summary>Completes when the current challenge, if any, has been stored.</summary>
    public Task Challenged => _challenge ?? Task.CompletedTask;

    /// <summary>Adds the current observations to the evidence. A response to the challenge starts both periods again.</summary>
    public async Task<SiloEvidence> AddTo(SiloEvidence evidence, CancellationToken cancellationToken)
    {
        // The port is checked last, because the store may respond only when this silo's own network has recovered.
        if (await CheckChallenge(cancellationToken) is not { } ignoredFor)
        {
            (_challenge, _refusals) = (null, null);
            return evidence;
        }

        var refusedFor = evidence.RejectedFor is null ? null : await CheckPort(cancellationToken);
        if (refusedFor is null)
        {
            _refusals = null;
        }

        if ((refusedFor is not null || evidence.HasReplica) && _challenge is null or { IsFaulted: true })
        {
            _challenge = Challenge(cancellationToken);
            _challenge.Ignore();
        }

        return evidence with { RefusedFor = refusedFor, IgnoredFor = ignoredFor };
    }

    // Returns null if the silo has responded. The store is read only once that can decide anything.
    private async Task<TimeSpan?> CheckChallenge(CancellationToken cancellationToken)
    {
        var isDue = time.GetElapsedTime(_startedAt) >= SiloRetirement.Grace;
        if (!isDue || _challenge is not { IsCompletedSuccessfully: true } || await _challenge is not var (revision, startedAt))
        {
            return TimeSpan.Zero;
        }

        var age = time.GetElapsedTime(startedAt);
        return await challenges.IsIgnored(silo, revision, cancellationToken) ? age : null;
    }

    private async Task<TimeSpan?> CheckPort(CancellationToken cancellationToken)
    {
        var attemptedAt = time.GetTimestamp();
        if (!await IsRefusing(cancellationToken))
        {
            return null;
        }

        var now = time.GetTimestamp();
        var first = _refusals is { } earlier && time.GetElapsedTime(earlier.Last, attemptedAt) <= MaxGap ? earlier.First : now;
        _refusals = (first, now);
        return first == now ? TimeSpan.Zero : time.GetElapsedTime(first, attemptedAt);
    }

    private async Task<(long Revision, long StartedAt)?> Challenge(CancellationToken cancellationToken) =>
        await challenges.Start(silo, cancellationToken) is { } revision ? (revision, time.GetTimestamp()) : null;

    private async Task<bool> IsRefusing(CancellationToken cancellationToken)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        timeout.CancelAfter(ConnectTimeout);
        using var socket = new Socket(silo.Endpoint.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            await socket.ConnectAsync(silo.Endpoint, timeout.Token);
            return false;
        }
        catch (SocketException exception)
        {
            return exception.SocketErrorCode == SocketError.ConnectionRefused;
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return false;
        }
    }
}
