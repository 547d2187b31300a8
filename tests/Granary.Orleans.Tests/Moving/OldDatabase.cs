using System.Globalization;
using Microsoft.Extensions.Hosting;
using Npgsql;
using Orleans;
using Orleans.Hosting;
using Orleans.Runtime;
using StackExchange.Redis;
using static Granary.Orleans.Tests.ComparedStores;

namespace Granary.Orleans.Tests.Moving;

/// <summary>A database that an application moves from, with Orleans' own providers for it.</summary>
public sealed record OldDatabase(Kind Kind, string Connection)
{
    private static readonly string[] Storages = ["Default", "PubSubStore"];
    private static readonly string[] MembershipTables = ["silos", "silo_versions"];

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
            foreach (var table in (string[])["states", "reminders", .. withMembership ? MembershipTables : []])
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

    /// <summary>Lists the grains that have a state of that name, by the recipes of the guide.</summary>
    public async Task<List<GrainId>> ListGrains(string service, string stateName, Func<string, IGrain> grainOfKey)
    {
        if (Kind == Kind.Redis)
        {
            await using var redis = await ConnectionMultiplexer.ConnectAsync(Connection);
            var keys = await redis.GetServers()[0].KeysAsync(pattern: $"{service}/state/*/{stateName}").ToListAsync();
            return keys.ConvertAll(key => GrainId.Parse(key.ToString()[$"{service}/state/".Length..^$"/{stateName}".Length]));
        }

        if (Kind == Kind.AdoNet)
        {
            return await Query(
                $"SELECT n0, n1, nullif(extension, '') FROM states WHERE service = '{service}' AND type = '{stateName}'",
                row => grainOfKey(KeyOf(row.GetInt64(0), row.GetInt64(1), row[2] as string)).GetGrainId());
        }

        await using var client = new GranaryClient(Connection);
        var prefix = $"orleans/{service}/storage/Default/{stateName}/";
        var states = (await client.RangeAsync(KeyRange.Prefix(prefix))).KeyValues.Select(static one => one.Key.ToString());
        return [.. states.Select(key => GrainId.Parse(key[prefix.Length..^"/state".Length]))];
    }

    private static string KeyOf(long n0, long n1, string? text) => text ?? (n0 == 0
        ? n1.ToString("X", CultureInfo.InvariantCulture)
        : $"{new Guid([.. BitConverter.GetBytes(n0), .. BitConverter.GetBytes(n1)]):N}");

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
