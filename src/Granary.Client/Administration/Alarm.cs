namespace Granary.Client;

/// <summary>An alarm raised by a member.</summary>
/// <param name="MemberId">The ID of the member that raised the alarm.</param>
/// <param name="Kind">The type of the alarm.</param>
public sealed record Alarm(ulong MemberId, AlarmKind Kind);
