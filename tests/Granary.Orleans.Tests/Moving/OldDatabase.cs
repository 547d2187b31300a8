using Microsoft.Extensions.Hosting;
using Npgsql;
using Orleans.Hosting;
using StackExchange.Redis;
using static Granary.Orleans.Tests.ComparedStores;

namespace Granary.Orleans.Tests.Moving;

/// <summary>A database that an application moves from, with Orleans' own providers for it.</summary>
public sealed record OldDatabase(Kind Kind, string Connection)
{
    private static readonly string[] MembershipTables = ["silos", "silo_versions"];

    public string[] Storages { get; init; } = ["Default", "PubSubStore"];

    public void AddProviders(ISiloBuilder silo)
    {
        if (Kind == Kind.Redis)
        {
            var redis = ConfigurationOptions.Parse($"{Connection},abortConnect=false");
            redis.BacklogPolicy = BacklogPolicy.FailFast;
            silo.UseRedisClustering(options => options.ConfigurationOptions = redis);
            silo.UseRedisReminderService(options => options.ConfigurationOptions = redis);
            Array.ForEach(Storages, name => silo.AddRedisGrainStorage(name, options => options.ConfigurationOptions = redis));
        }
        else if (Kind == Kind.AdoNet)
        {
            var sql = ("Npgsql", Connection);
            silo.UseAdoNetClustering(options => (options.Invariant, options.ConnectionString) = sql);
            silo.UseAdoNetReminderService(options => (options.Invariant, options.ConnectionString) = sql);
            Array.ForEach(Storages, name => silo.AddAdoNetGrainStorage(name, one => (one.Invariant, one.ConnectionString) = sql));
        }
        else
        {
            silo.UseGranaryClustering().UseGranaryReminderService();
            Array.ForEach(Storages, name => silo.AddGranaryGrainStorage(name));
        }
    }

    /// <summary>All stored bytes, with their versions.</summary>
    public async Task<List<string>> Dump(bool withMembership = true)
    {
        List<string> rows = [];
        if (Kind == Kind.Redis)
        {
            await using var redis = await ConnectionMultiplexer.ConnectAsync(Connection);
            await foreach (var key in redis.GetServers()[0].KeysAsync())
            {
                rows.Add($"{key} {Convert.ToHexString((await redis.GetDatabase().KeyDumpAsync(key))!)}");
            }
        }
        else if (Kind == Kind.AdoNet)
        {
            foreach (var table in (string[])["OrleansStorage", "reminders", .. withMembership ? MembershipTables : []])
            {
                rows.AddRange(await Query($"SELECT t::text FROM {table} t", row => $"{table} {row.GetString(0)}"));
            }
        }
        else
        {
            await using var client = new GranaryClient(Connection);
            rows.AddRange((await client.RangeAsync(KeyRange.All)).KeyValues.Select(static one => $"{one.Key} {one.ModRevision}"));
        }

        return [.. rows.Where(row => withMembership || !row.Contains("members", StringComparison.Ordinal)).Order(StringComparer.Ordinal)];
    }

    private async Task<List<T>> Query<T>(string sql, Func<NpgsqlDataReader, T> read)
    {
        await using var connection = new NpgsqlConnection($"{Connection};Pooling=false");
        await connection.OpenAsync();
        await using var command = new NpgsqlCommand(sql, connection);
        await using var reader = await command.ExecuteReaderAsync();
        List<T> rows = [];
        while (await reader.ReadAsync())
        {
            rows.Add(read(reader));
        }

        return rows;
    }
}
