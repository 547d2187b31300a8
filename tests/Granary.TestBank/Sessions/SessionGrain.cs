namespace Granary.TestBank.Sessions;

internal interface ISessionGrain : IGrainWithStringKey
{
    /// <param name="expiresAt">Null for a session without an end.</param>
    Task Open(DateTimeOffset? expiresAt);

    Task<string> Describe();
}

internal sealed class SessionGrain([PersistentState("session")] IPersistentState<Session> session) : Grain, ISessionGrain
{
    public Task Open(DateTimeOffset? expiresAt)
    {
        session.State.Logins++;
        session.State.ExpiresAt = expiresAt;
        return session.WriteStateAsync();
    }

    public Task<string> Describe() => Task.FromResult($"{session.State.Logins} logins until [{session.State.ExpiresAt?.Year}]");
}

[GenerateSerializer]
internal sealed class Session
{
    [Id(0)]
    public int Logins { get; set; }

    [Id(1)]
    public DateTimeOffset? ExpiresAt { get; set; }
}
