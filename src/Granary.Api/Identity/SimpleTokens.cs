using System.Collections.Concurrent;
using System.Globalization;
using System.Security.Cryptography;
using Google.Protobuf;
using Granary.Grains.Identity;
using Granary.Mvcc.Auth;
using Granary.Protos;

namespace Granary.Api.Identity;

/// <summary>
/// Tokens that only this cluster's members know: random letters, a dot, and a log index. Each use restarts a token's TTL. A token becomes invalid when
/// its user is deleted, the password changes or authentication is disabled.
/// </summary>
internal sealed class SimpleTokens(TimeSpan timeToLive, TimeProvider time) : ITokens, ISessions
{
    private const string Letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";
    private const int LetterCount = 16;

    private static readonly TimeSpan SweepInterval = TimeSpan.FromSeconds(1);

    // The hash is seeded per process, so the duration of a lookup reveals nothing about the existing tokens.
    private readonly ConcurrentDictionary<string, HeldSession> _sessions = new(StringComparer.Ordinal);
    private long _sweptAt = time.GetTimestamp();

    /// <summary>The log index at which a token claims to have been issued; 0 if it has another form.</summary>
    public static long IndexOf(string? token) => token is { Length: > LetterCount } && token[LetterCount] == '.'
        && long.TryParse(token.AsSpan(LetterCount + 1), NumberStyles.None, CultureInfo.InvariantCulture, out var index) ? index : 0;

    public string Assign(AuthState auth, User user, long index)
    {
        Sweep();
        while (true)
        {
            var token = $"{RandomNumberGenerator.GetString(Letters, LetterCount)}.{index}";
            if (_sessions.TryAdd(token, new HeldSession(Caller.Of(user.Name.ToStringUtf8()), user.Password, auth.EnabledAt, time.GetTimestamp())))
            {
                return token;
            }
        }
    }

    /// <summary>The session that other members need in order to accept a token issued here.</summary>
    public Session? Share(string token, long index) => _sessions.TryGetValue(token, out var held)
        ? new Session(token, held.Caller.User!, held.Password, held.EnabledAt, index) : null;

    public void Add(Session session)
    {
        Sweep();
        _sessions.TryAdd(session.Token, new HeldSession(Caller.Of(session.User), session.Password, session.EnabledAt, time.GetTimestamp()));
    }

    public Caller? Find(AuthState auth, string token)
    {
        if (!_sessions.TryGetValue(token, out var session))
        {
            return null;
        }

        if (IsSpent(session)
            || session.EnabledAt != auth.EnabledAt
            || !auth.Users.TryGetValue(session.Caller.User!, out var user)
            || user.Password != session.Password)
        {
            _sessions.TryRemove(token, out _);
            return null;
        }

        session.UsedAt = time.GetTimestamp();
        return session.Caller;
    }

    private bool IsSpent(HeldSession session) => time.GetElapsedTime(session.UsedAt) >= timeToLive;

    private void Sweep()
    {
        var before = Interlocked.Read(ref _sweptAt);
        if (time.GetElapsedTime(before) < SweepInterval || Interlocked.CompareExchange(ref _sweptAt, time.GetTimestamp(), before) != before)
        {
            return;
        }

        foreach (var (token, session) in _sessions)
        {
            if (IsSpent(session))
            {
                _sessions.TryRemove(token, out _);
            }
        }
    }

    private sealed class HeldSession(Caller caller, ByteString password, ulong enabledAt, long usedAt)
    {
        private long _usedAt = usedAt;

        public Caller Caller => caller;

        public ByteString Password => password;

        public ulong EnabledAt => enabledAt;

        public long UsedAt
        {
            get => Interlocked.Read(ref _usedAt);
            set => Interlocked.Exchange(ref _usedAt, value);
        }
    }
}
