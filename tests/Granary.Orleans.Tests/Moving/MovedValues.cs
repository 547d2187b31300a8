using Orleans;
using Orleans.Runtime;

namespace Granary.Orleans.Tests.Moving;

/// <summary>Reads and writes the states and reminders of a random move as numbers. A missing one is 0.</summary>
internal static class MovedValues
{
    private const string ReminderName = "wake";

    public static string[] Keys { get; } = [.. Enumerable.Range(0, 12).Select(static i => $"{(i < 9 ? "state" : "reminder")}/{i}")];

    public static async Task<int> Get(this RunningSilo silo, string key) => IsState(key)
        ? await silo.Counter(key).Value()
        : (int)((await silo.Reminders.ReadRow(GrainOf(silo, key), ReminderName))?.Period.TotalHours ?? 0);

    public static async Task Set(this RunningSilo silo, string key, int value)
    {
        if (IsState(key))
        {
            await (value == 0 ? silo.Counter(key).Clear() : silo.Counter(key).Add(value - await silo.Get(key)));
        }
        else if (value > 0)
        {
            var (start, period) = (DateTime.UtcNow.Date.AddDays(2), TimeSpan.FromHours(value));
            await silo.Reminders.UpsertRow(
                new() { GrainId = GrainOf(silo, key), ReminderName = ReminderName, StartAt = start, Period = period });
        }
        else if (await silo.Reminders.ReadRow(GrainOf(silo, key), ReminderName) is { } reminder)
        {
            await silo.Reminders.RemoveRow(reminder.GrainId, ReminderName, reminder.ETag!);
        }
    }

    private static bool IsState(string key) => key.StartsWith("state", StringComparison.Ordinal);

    private static GrainId GrainOf(RunningSilo silo, string key) => silo.Reminded(key).GetGrainId();
}
