namespace Granary.Orleans.Tests.OneTxn;

/// <summary>A clock that a test sets. Its timers are those of the system, so they do not follow it.</summary>
internal sealed class SetClock : TimeProvider
{
    public DateTimeOffset Now { get; set; }

    public override DateTimeOffset GetUtcNow() => Now;
}
