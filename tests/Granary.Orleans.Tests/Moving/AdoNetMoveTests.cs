namespace Granary.Orleans.Tests.Moving;

[Trait(Tier.Name, Tier.Full)]
[Needs(Need.Postgres)]
public sealed class AdoNetMoveTests(BothServers servers) : MoveTests(servers)
{
    private PostgresServer _postgres = null!;

    public override ValueTask DisposeAsync() => _postgres.DisposeAsync();

    protected override async Task<OldDatabase> StartDatabase()
    {
        _postgres = await PostgresServer.Start(Cancellation);
        await _postgres.MakeAdoNetTables(Cancellation);
        return new OldDatabase(ComparedStores.Kind.AdoNet, $"{_postgres.ConnectionString()};Maximum Pool Size=20");
    }

    protected override Task KillDatabase() => _postgres.Kill(Cancellation);
}
