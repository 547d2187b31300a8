using System.Collections.Concurrent;
using System.Security.Cryptography;
using Granary.Api.Identity;

namespace Granary.WebConsole.GrainDashboard;

/// <summary>
/// Sessions that let a browser open the dashboard, because it cannot send a token when it navigates. A session stands for a token, and is valid only for
/// the dashboard. It ends with its token, when its user signs out, or when the process exits.
/// </summary>
internal sealed class DashboardSessions(Callers callers)
{
    // Only users with the root role create sessions. At the limit all are dropped, and the console creates them again.
    private const int Limit = 1000;

    // The HMAC key: a session reveals nothing about its token, and each token has exactly one session.
    private readonly byte[] _key = RandomNumberGenerator.GetBytes(32);
    private readonly ConcurrentDictionary<string, string> _tokens = new(StringComparer.Ordinal);

    public string Begin(string token)
    {
        if (_tokens.Count >= Limit)
        {
            _tokens.Clear();
        }

        var session = Convert.ToHexStringLower(HMACSHA256.HashData(_key, System.Text.Encoding.UTF8.GetBytes(token)));
        _tokens[session] = token;
        return session;
    }

    public void End(string session) => _tokens.TryRemove(session, out _);

    /// <summary>Whether the session's user currently has the root role. No session is needed if authentication is disabled.</summary>
    public bool IsOpen(string? session) => callers.IsAdmin(session is not null && _tokens.TryGetValue(session, out var token) ? token : null);
}
