using Granary.Nemesis.Tests.Histories;
using Granary.Nemesis.Tests.Scenarios;
using Grpc.Core;

namespace Granary.Nemesis.Tests.Load;

/// <summary>A client that alternately grants and revokes a user's permission for the restricted keys.</summary>
internal sealed class Administrator(Scenario scenario, CallRecorder recorder, Logins logins)
{
    private const int RestrictedKeys = 4;

    private volatile string? _user;

    /// <summary>The user whose permission changes; null if there is none yet.</summary>
    public string? User => _user;

    public static string RestrictedKey(Random random) => RestrictedKey(random.Next(RestrictedKeys));

    public Task EnableAuthentication() => logins.Demand(recorder.Members[0].Channel, RestrictedKey(0), RestrictedKey(RestrictedKeys));

    /// <summary>After a call without a response the permission is unknown, so it continues with a new user.</summary>
    public async Task Run(CancellationToken ending)
    {
        // Each change invalidates all JSON web tokens.
        var maxPause = TimeSpan.FromMilliseconds(scenario.Has(Feature.JsonWebTokens) ? 8000 : 400);
        var random = scenario.RandomOf(part: 3);
        for (var (number, member) = (1, 0); !ending.IsCancellationRequested; number++, member = recorder.After(member))
        {
            var user = $"user-{number}";
            try
            {
                await logins.Add(recorder.Members[member].Channel, user, DateTime.UtcNow + Requests.ShortDeadline);
            }
            catch (RpcException)
            {
                await Task.Delay(CallRecorder.RetryPause, CancellationToken.None);
                continue;
            }

            _user = user;
            var permit = new Operation.Permit(user, IsPermitted: true);
            do
            {
                await Task.Delay(maxPause * random.NextDouble(), ending).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
            while (!ending.IsCancellationRequested && await Change());

            async Task<bool> Change()
            {
                var answer = await recorder.Do(new Caller(-1), permit, member);
                permit = permit with { IsPermitted = !permit.IsPermitted };
                return answer is not null;
            }
        }
    }

    private static string RestrictedKey(int number) => $"restricted-{number}";
}
