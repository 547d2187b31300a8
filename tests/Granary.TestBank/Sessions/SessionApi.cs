namespace Granary.TestBank.Sessions;

/// <summary>Opens and shows sessions, whose states expire.</summary>
internal static class SessionApi
{
    public static void AddExpiry(ISiloBuilder silo) => silo.AddGranaryExpiry<Session>(static session => session.ExpiresAt);

    public static void Map(WebApplication app)
    {
        app.MapPost("/open-session/{key}/{year?}", Open);
        app.MapPost("/session/{key}", static (string key, IGrainFactory grains) => grains.GetGrain<ISessionGrain>(key).Describe());
    }

    private static Task Open(string key, int? year, IGrainFactory grains) =>
        grains.GetGrain<ISessionGrain>(key).Open(year is null ? null : BankClock.StartOf(year.Value));
}
