using Granary.Replication.Postgres.ConnectionStrings;
using Npgsql;

namespace Granary.Replication.Tests.Postgres;

/// <summary>URIs, libpq strings, service files and PG* variables mean what they mean to psql.</summary>
public sealed class ConnectionStringTests
{
    private static readonly Dictionary<string, string> Variables = new() { ["PGHOST"] = "env", ["PGPORT"] = "6432", ["PGDATABASE"] = "fromenv", ["PGSSLMODE"] = "verify-full" };

    [Theory]
    [InlineData("postgresql://me:p%40ss@db/store?sslmode=require", "Host=db;Port=5432;Database=store;Username=me;Password=p@ss;SSL Mode=Require")]
    [InlineData("postgres://me:a@b/c?d#e@db:1/store", "Host=db;Port=1;Database=store;Username=me;Password=a@b/c?d#e;SSL Mode=Prefer")]
    [InlineData("postgres://db/store?user=me@azure&connect_timeout=9", "Host=db;Port=5432;Database=store;Username=me@azure;Timeout=9;SSL Mode=Prefer")]
    [InlineData("postgres://[::1]:1,b,c:3/store?target_session_attrs=read-write", "Host=[::1]:1,b:5432,c:3;Port=1;Database=store;SSL Mode=Prefer")]
    [InlineData("postgresql:///store?host=/run/postgresql", "Host=/run/postgresql;Port=5432;Database=store;SSL Mode=Prefer")]
    [InlineData("jdbc:postgresql://db/store?ssl=true", "Host=db;Port=5432;Database=store;SSL Mode=Require")]
    [InlineData("postgres://db?sslmode=require&sslrootcert=/ca.pem", "Host=db;Port=5432;Root Certificate=/ca.pem;SSL Mode=VerifyCA")]
    [InlineData("postgres://db?sslrootcert=system&channel_binding=require", "Host=db;Port=5432;SSL Mode=VerifyFull;Channel Binding=Require")]
    [InlineData(@"host=db password = 'a b\'c' user=me", "Host=db;Port=5432;Username=me;Password=\"a b'c\";SSL Mode=Prefer")]
    [InlineData("host=db password=a;b dbname=store\n", "Host=db;Port=5432;Database=store;Password=\"a;b\";SSL Mode=Prefer")]
    [InlineData("host=db require_auth=!password,!md5", "Host=db;Port=5432;SSL Mode=Prefer;Require Auth=!Password,!MD5")]
    [InlineData("host=db require_auth=scram-sha-256", "Host=db;Port=5432;SSL Mode=Prefer;Require Auth=ScramSHA256")]
    [InlineData("host=db; port=1; username=me", "Host=db;Port=1;Username=me")]
    [InlineData("Host=a:1,b:2;Password=x y=z", "Host=a:1,b:2;Password=\"x y=z\"")]
    public void Each_form_is_translated(string text, string expected) => AssertMeans(expected, text, []);

    [Theory]
    [InlineData("", "Host=env;Port=6432;Database=fromenv;SSL Mode=VerifyFull")]
    [InlineData("dbname=store sslmode=disable", "Host=env;Port=6432;Database=store;SSL Mode=Disable")]
    [InlineData("postgresql://db", "Host=db;Port=6432;Database=fromenv;SSL Mode=VerifyFull")]
    [InlineData("Host=db;Username=me", "Host=db;Username=me")]
    public void Variables_complete_any_string_but_an_npgsql_string_with_a_host(string text, string expected) => AssertMeans(expected, text, Variables);

    [Fact]
    public void A_service_takes_precedence_over_the_variables()
    {
        var file = Path.GetTempFileName();
        File.WriteAllText(file, "[other]\r\nhost=no\r\n\r\n[granary]\r\n# comment\r\nhost=db\r\nuser=me\r\n[last]\r\nport=1");
        AssertMeans("Host=db;Port=6432;Database=fromenv;Username=you;SSL Mode=VerifyFull", "service=granary user=you", new(Variables) { ["PGSERVICEFILE"] = file });
        File.Delete(file);
    }

    [Theory]
    [InlineData("postgresql://db/st%00re", "NUL character")]
    [InlineData("postgresql://db:port/store", "the port is not a number")]
    [InlineData("postgresql://db/store?sslmode=require&colour=red", "query parameter number 2")]
    [InlineData("host=db password='open", "setting number 2 has no closing quote")]
    [InlineData("host=db sslmode=perhaps", "sslmode has an invalid value")]
    [InlineData("host=db sslcrl=/revoked.crl", "sslcrl is not supported")]
    [InlineData("dbname=store;host=db;user=me", "setting number 1 has an unknown keyword")]
    [InlineData("Host=db;Colour=red", "setting number 2 has an unknown keyword")]
    [InlineData("Host=db;Username=me Password=x", "\"Username\" seems to contain a password")]
    public void An_error_names_its_position(string text, string problem) =>
        Assert.Contains(problem, Assert.Throws<FormatException>(() => PostgresConnectionString.Normalize(text, new Dictionary<string, string>())).Message, StringComparison.Ordinal);

    private static void AssertMeans(string expected, string text, Dictionary<string, string> variables) =>
        Assert.Equal(Sorted(expected), Sorted(PostgresConnectionString.Normalize(text, variables)));

    private static string[] Sorted(string npgsql) => [.. new NpgsqlConnectionStringBuilder(npgsql).Select(static setting => $"{setting.Key}={setting.Value}").Order()];
}
