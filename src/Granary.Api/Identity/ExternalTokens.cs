using System.Collections.Concurrent;
using Granary.Api.Calls;
using Granary.Api.Membership;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Platform;
using Granary.Protos;
using Granary.Replication.Engines;
using Granary.Storage.Replicas;
using Grpc.Core;

namespace Granary.Api.Identity;

/// <summary>Gives a call the verdict on its identity provider's token. Accepted tokens are cached, and rejections are logged.</summary>
internal sealed partial class ExternalTokens(
    IIdentityProviders providers, ITokens localTokens, Replica replica, IMembers members, ILogger<ExternalTokens> logger)
{
    /// <summary>The reserved user name whose password is an identity provider's token.</summary>
    public const string LoginName = "oidc-token";

    // A simple token is never longer, and a signature alone always is.
    private const int MaxSimpleLength = 40;

    // 32 MiB, or about 16,000 ordinary tokens. A full cache keeps only valid tokens, and at most half of this size.
    private const long MaxCachedCharacters = 16 << 20;

    private readonly ConcurrentDictionary<string, TokenVerdict.Accepted> _accepted = new(new SignatureComparer());
    private readonly MessageThrottle _throttle = new(TimeProvider.System);
    private long _cachedCharacters;

    /// <summary>The token in a password, which a script may have read from a file with its byte order mark and line ending.</summary>
    public static string TokenOf(AuthenticateRequest login) => login.Password.TrimStart('\uFEFF').Trim();

    /// <summary>A verdict's caller; null if the token was rejected or is no longer valid.</summary>
    /// <remarks>The issuer sets the expiry, so it is compared with the system clock and not with the server's steady one.</remarks>
    public static Caller? CallerOf(TokenVerdict? verdict) =>
        verdict is TokenVerdict.Accepted token && DateTimeOffset.UtcNow < token.ExpiresAt && token.IsKeyTrusted() ? token.Caller : null;

    /// <summary>The caller of a token that a call has already presented, or null.</summary>
    public Caller? FindCached(string token) => CallerOf(_accepted.GetValueOrDefault(token));

    /// <summary>Sets <see cref="CallContext.ExternalToken"/>, unless the call has no token or a local one.</summary>
    /// <returns>Null if that is done; otherwise a task that never fails.</returns>
    public Task? Identify(CallContext call, AuthenticateRequest? login)
    {
        var token = login is null ? call.Token : login.Name == LoginName ? TokenOf(login) : null;
        if (token is null || (login is null && token.Length <= MaxSimpleLength))
        {
            return null;
        }

        if (_accepted.TryGetValue(token, out var cached) && CallerOf(cached) is not null)
        {
            call.ExternalToken = cached;
            return null;
        }

        return login is null && localTokens.Find(replica.State.Auth, token) is not null ? null : Validate(call, token, login is not null);
    }

    private async Task Validate(CallContext call, string token, bool isLogin)
    {
        var verdict = await providers.Validate(token, call.CancellationToken);
        if (verdict == TokenVerdict.Rejected.NoIssuer && !isLogin && localTokens is not SimpleTokens)
        {
            // One of the server's own JSON web tokens has expired, which is routine.
            return;
        }

        // The cluster version never falls, so a cached token needs no such check.
        if (verdict is TokenVerdict.Accepted && members.Version is < ClusterVersion.ExternalIdentities and var version)
        {
            var reason = $"identity providers need cluster version {ClusterVersion.ExternalIdentities}, but it is {version}; "
                + "upgrade and start every member, without --hold-upgrade";
            verdict = new TokenVerdict.Rejected(reason, new EtcdError(StatusCode.FailedPrecondition, $"granary: {reason}"));
        }

        call.ExternalToken = verdict;
        if (verdict is TokenVerdict.Accepted accepted)
        {
            Cache(token, accepted);
        }
        else if (verdict is TokenVerdict.Rejected rejected && _throttle.TryPass(out var suppressed))
        {
            LogRejected(logger, call.Peer, rejected.Reason, suppressed);
        }
    }

    private void Cache(string token, TokenVerdict.Accepted accepted)
    {
        var characters = SizeOf(token, accepted);
        if (Interlocked.Add(ref _cachedCharacters, characters) > MaxCachedCharacters)
        {
            var kept = 0L;
            foreach (var (other, verdict) in _accepted)
            {
                if (CallerOf(verdict) is not null && kept < MaxCachedCharacters / 2)
                {
                    kept += SizeOf(other, verdict);
                }
                else
                {
                    _accepted.TryRemove(other, out _);
                }
            }

            Interlocked.Exchange(ref _cachedCharacters, kept + characters);
        }

        _accepted[token] = accepted;

        static int SizeOf(string token, TokenVerdict.Accepted verdict) => token.Length + verdict.Caller.External!.Encoded.Length;
    }

    [LoggerMessage(1, LogLevel.Warning, "rejected a token from {Peer}: {Reason}{Suppressed}")]
    private static partial void LogRejected(ILogger logger, string peer, string reason, string suppressed);

    // Hashes only the end of the signature, which is random, and not a kilobyte for every request.
    private sealed class SignatureComparer : IEqualityComparer<string>
    {
        private const int HashedLength = 32;

        public bool Equals(string? x, string? y) => x == y;

        public int GetHashCode(string token) => string.GetHashCode(token.AsSpan(Math.Max(0, token.Length - HashedLength)));
    }
}
