using Granary.Protos;

namespace Granary.Mvcc.Auth;

/// <summary>Issues tokens to authenticated users, and resolves tokens to callers.</summary>
public interface ITokens
{
    /// <summary>A new token for a user.</summary>
    /// <param name="auth">The state in which the user's password was found to be right.</param>
    /// <param name="user">The user in that state.</param>
    /// <param name="index">The applied index of that state.</param>
    /// <exception cref="Mvcc.Errors.EtcdException">This server does not issue tokens.</exception>
    string Assign(AuthState auth, User user, long index);

    /// <summary>Resolves a token in an auth state; null if it is invalid or has expired.</summary>
    Caller? Find(AuthState auth, string token);
}
