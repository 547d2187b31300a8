using System.Text;
using Granary.Replication.Engines;
using Granary.Replication.Postgres;
using Granary.Replication.Postgres.ConnectionStrings;
using Npgsql;

namespace Granary.Fuzz.Tests;

/// <summary>A connection string is accepted or refused, and no message shows a part of its password.</summary>
public sealed class ConnectionStringTests
{
    private const string Secret = "zq7";

    private static readonly Dictionary<string, string> NoVariables = [];

    private static readonly string[] Forms =
    [
        "postgresql://me:{0}@db:5432/store?sslmode=require", "postgres://db/store?password={0}&user=me", "postgresql+driver://me:{0}@db/store", "me:{0}@db/store",
        "host=db password={0} user=me", "password='{0}' host=db", "Host=db;Password={0};Username=me", "Host=db;Username=me Password={0}", "Host=db,Password={0}",
        "Host=postgresql://me:{0}@db", "dbname=postgresql://me:{0}@db", "Host=db\nPassword={0}",
        "postgresql://db:5432/store?schema=public&password={0}", "user=me;host=db;pass={0}", "postgresql://me%3A{0}@db",
    ];

    [Fact]
    public Task Passwords_with_any_separator() => FuzzRun.Try(
        "passwords in connection strings",
        inputs: 1000,
        static mutator =>
        {
            var password = Secret + string.Concat(Enumerable.Range(0, mutator.Below(4)).Select(_ => mutator.Of([.. "@:/?#&=;,'\"\\ %[]\n"]) + (mutator.OneIn(4) ? "" : Secret)));
            return new FuzzInput("Normalize", Encoding.UTF8.GetBytes(mutator.Of(Forms).Replace("{0}", password, StringComparison.Ordinal)));
        },
        static input => Assert.DoesNotContain(Secret, Described(input), StringComparison.OrdinalIgnoreCase));

    [Fact]
    public Task Mutated_strings() => FuzzRun.Try(
        "connection strings",
        inputs: 500,
        static mutator => new FuzzInput("Normalize", mutator.Mutate(Encoding.UTF8.GetBytes(mutator.Of(Forms)))),
        static input => Assert.NotEmpty(Described(input)));

    /// <summary>Returns the error, or all that later messages of Granary and of PostgreSQL can quote.</summary>
    private static string Described(FuzzInput input)
    {
        try
        {
            var normalized = PostgresConnectionString.Normalize(Encoding.UTF8.GetString(input.Bytes), NoVariables);
            using var database = new PostgresDatabase(new PostgresOptions { ConnectionString = normalized });
            return $"{database.Location} {new NpgsqlConnectionStringBuilder(normalized) { Password = null }}";
        }
        catch (Exception exception) when (exception is FormatException or EngineFailedException)
        {
            return exception.ToString();
        }
    }
}
