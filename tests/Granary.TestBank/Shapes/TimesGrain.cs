namespace Granary.TestBank.Shapes;

/// <summary>Times and durations, with their kind, their offset and all their ticks.</summary>
internal sealed class TimesGrain : ShapeGrain<Times>
{
    protected override Times Sample() => new()
    {
        Utc = new DateTime(2027, 1, 8, 10, 20, 30, DateTimeKind.Utc).AddTicks(1234567),
        Unspecified = new DateTime(1969, 12, 31, 23, 59, 59, DateTimeKind.Unspecified),
        Limits = [DateTime.MinValue, DateTime.MaxValue],
        East = new DateTimeOffset(2027, 1, 8, 10, 20, 30, TimeSpan.FromMinutes(345)).AddTicks(1),
        West = new DateTimeOffset(2027, 1, 8, 0, 0, 0, TimeSpan.FromHours(-8)),
        OffsetLimits = [DateTimeOffset.MinValue, DateTimeOffset.MaxValue],
        Absent = null,
        Durations = [TimeSpan.Zero, TimeSpan.FromTicks(-1), new TimeSpan(400, 3, 2, 1, 500), TimeSpan.MaxValue],
        Date = new DateOnly(2028, 2, 29),
        TimesOfDay = [new TimeOnly(9, 30), TimeOnly.MaxValue],
    };
}

[GenerateSerializer]
internal sealed class Times
{
    [Id(0)]
    public DateTime Utc { get; set; }

    [Id(1)]
    public DateTime Unspecified { get; set; }

    [Id(2)]
    public DateTime[]? Limits { get; set; }

    [Id(3)]
    public DateTimeOffset East { get; set; }

    [Id(4)]
    public DateTimeOffset? West { get; set; }

    [Id(5)]
    public DateTimeOffset[]? OffsetLimits { get; set; }

    [Id(6)]
    public DateTimeOffset? Absent { get; set; }

    [Id(7)]
    public TimeSpan[]? Durations { get; set; }

    [Id(8)]
    public DateOnly Date { get; set; }

    [Id(9)]
    public TimeOnly[]? TimesOfDay { get; set; }
}
