using System.Runtime.CompilerServices;
using Granary.Api.Calls;
using Granary.Grains.KeyRanges;
using Granary.Grains.Replication;
using Granary.Mvcc.Errors;
using Granary.Replication.Roles;
using Orleans.Runtime;

namespace Granary.Api.Routing;

/// <summary>Makes idempotent calls on the leader's grains, and decides which failures of a call leave its outcome in doubt.</summary>
internal sealed class LeaderCalls(ILeadership leadership, LeaderConnection connection, RequestDeadlines deadlines, ApiOptions options)
{
    /// <summary>Like a plain await, it continues in the caller's context. A simulation relies on that to stay on one thread.</summary>
    public const ConfigureAwaitOptions WithoutThrowing =
        ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext;

    private const int ChecksPerDeadline = 20;

    // The leader responds on its connections in turn, and more than one of them may be half-open.
    private const int CopiesPerCheck = 3;

    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(20);

    /// <summary>The time between two checks of a call that waits.</summary>
    public TimeSpan CheckInterval { get; } = deadlines.Timeout / ChecksPerDeadline;

    /// <summary>Whether a call has ended, and not only because its leader is gone or unreachable.</summary>
    public static bool HasOutcome(Task call, Leader leader) => call.IsCompleted && call.Exception?.InnerException switch
    {
        EtcdException { OutcomeUnknown: true } or TimeoutException => false,
        EtcdException { Error: var error } => error != EtcdError.LeaderChanged && (error != EtcdError.Stopped || leader.IsLocal),
        OrleansException => leader.IsLocal,
        _ => true,
    };

    /// <summary>The opposite of <see cref="HasOutcome"/>. It also reports a leader that the call could not reach.</summary>
    public bool IsInDoubt(Task call, Leader leader)
    {
        if (call.Exception?.InnerException is OrleansException)
        {
            leadership.ReportUnreachable(leader);
        }

        return !HasOutcome(call, leader);
    }

    /// <summary>Makes an idempotent call on the leader. If its term ends meanwhile, the call is retried on the next leader.</summary>
    /// <exception cref="EtcdException">The call was rejected.</exception>
    public async Task<T> Call<T>(Func<Leader, ValueTask<T>> call, RequestDeadline deadline)
    {
        ForwardedWrites.Untag();
        while (true)
        {
            var leader = await leadership.WaitForLeader(deadline.Token);
            try
            {
                return await Attempt(leader, call, deadline.Token);
            }
            catch (RetryException)
            {
                await Pause(leader, deadline.Token);
            }
        }
    }

    /// <summary>Calls one leader, and repeats the call while its response may have been lost. The first response counts.</summary>
    /// <exception cref="RetryException">No response is to be expected.</exception>
    public async Task<T> Attempt<T>(Leader leader, Func<Leader, ValueTask<T>> call, CancellationToken cancellationToken)
    {
        var over = connection.TokenOf(leader);
        var response = call(leader).AsTask();
        var sentAt = options.Time.GetTimestamp();
        await WaitForCheck(response, over);
        while (!response.IsCompleted && !over.IsCancellationRequested)
        {
            cancellationToken.ThrowIfCancellationRequested();
            if (connection.MayHaveLost(leader, options.Time.GetElapsedTime(sentAt)))
            {
                sentAt = options.Time.GetTimestamp();
                var copies = Enumerable.Range(0, CopiesPerCheck).Select(_ => call(leader).AsTask());
                response = Task.WhenAny([response, .. copies]).Unwrap();
            }

            await WaitForCheck(response, over);
        }

        return IsInDoubt(response, leader) ? throw new RetryException(RetryReason.LeaderUnavailable) : await response;
    }

    /// <summary>Waits until a call has ended, <paramref name="over"/> is canceled or the next check is due.</summary>
    public ConfiguredTaskAwaitable WaitForCheck(Task call, CancellationToken over) =>
        call.WaitAsync(CheckInterval, options.Time, over).ConfigureAwait(WithoutThrowing);

    /// <summary>Waits briefly before a retry. A change of the leader, or progress in following it, ends the wait early.</summary>
    public async Task Pause(Leader seen, CancellationToken cancellationToken)
    {
        var changed = leadership.Changed(seen, cancellationToken);
        await changed.WaitAsync(RetryInterval, options.Time, cancellationToken).ConfigureAwait(WithoutThrowing);
        cancellationToken.ThrowIfCancellationRequested();
    }
}
