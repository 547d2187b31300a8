using System.Text;
using BCrypt.Net;
using Google.Protobuf;
using Granary.Mvcc.Errors;
using Crypt = BCrypt.Net.BCrypt;

namespace Granary.Api.Identity;

/// <summary>
/// Hashes and verifies passwords, which is deliberately slow. Only some of the CPUs do so at a time, and the queue is bounded, so that a flood of logins
/// exhausts neither CPU nor memory.
/// </summary>
/// <param name="cost">The bcrypt cost of new hashes; each increment doubles the time.</param>
internal sealed class Passwords(int cost) : IDisposable
{
    private const int MaxBytes = 72;
    private const int MaxWaiting = 1000;

    // Longer passwords are rejected without queuing: a thousand of them would use too much memory.
    private const int MaxSubmittedLength = 4096;

    // Half of the CPUs, and at least one.
    private readonly SemaphoreSlim _slots = new(Math.Max(1, Environment.ProcessorCount / 2));

    // A dummy hash for unknown users, so that the time of a rejection does not reveal whether a user exists.
    private readonly Lazy<ByteString> _nobodys = new(() => ByteString.CopyFromUtf8(Crypt.HashPassword("", cost)));
    private int _waiting;

    public void Dispose() => _slots.Dispose();

    /// <summary>The reason why a password is not allowed, or null.</summary>
    public static EtcdError? Check(string password) => Encoding.UTF8.GetByteCount(password) > MaxBytes ? EtcdError.PasswordTooLong : null;

    /// <summary>The hash of a password, which is checked already.</summary>
    /// <exception cref="EtcdException">Too many are waiting.</exception>
    public Task<ByteString> Hash(string password, CancellationToken cancellationToken) =>
        Work(() => ByteString.CopyFromUtf8(Crypt.HashPassword(password, cost)), cancellationToken);

    /// <summary>Whether a password matches a hash. As in etcd, only its first 72 bytes count.</summary>
    /// <param name="password">The supplied password.</param>
    /// <param name="hash">The stored hash; null for an unknown user, which yields false in the same time.</param>
    /// <param name="cancellationToken">A token that cancels the wait.</param>
    /// <exception cref="EtcdException">Too many are waiting.</exception>
    public Task<bool> Verify(string password, ByteString? hash, CancellationToken cancellationToken) =>
        password.Length > MaxSubmittedLength ? Task.FromResult(false) : Work(
        () =>
        {
            try
            {
                return Crypt.Verify(password, (hash ?? _nobodys.Value).ToStringUtf8()) && hash is not null;
            }
            catch (Exception exception) when (exception is SaltParseException or ArgumentException or FormatException or IndexOutOfRangeException)
            {
                // The stored value is not a valid hash, so no password matches.
                return false;
            }
        },
        cancellationToken);

    private async Task<T> Work<T>(Func<T> work, CancellationToken cancellationToken)
    {
        try
        {
            EtcdException.ThrowIf(Interlocked.Increment(ref _waiting) > MaxWaiting ? EtcdError.TooManyRequests : null);
            await _slots.WaitAsync(cancellationToken);
            try
            {
                return await Task.Factory.StartNew(work, cancellationToken, TaskCreationOptions.LongRunning, TaskScheduler.Default);
            }
            finally
            {
                _slots.Release();
            }
        }
        finally
        {
            Interlocked.Decrement(ref _waiting);
        }
    }
}
