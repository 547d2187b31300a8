using System.Globalization;
using System.Text.Json;

namespace Granary.Integration.Tests.Patroni;

/// <summary>One node of a highly available PostgreSQL: a Patroni process and the database that it manages.</summary>
internal sealed class PatroniNode : IAsyncDisposable
{
    private readonly string _home = Directory.CreateTempSubdirectory("granary-patroni-").FullName;
    private readonly int _port = LoopbackPorts.Take();
    private readonly int _databasePort = LoopbackPorts.Take();
    private readonly HttpClient _http;
    private readonly string _name;
    private Daemon? _patroni;

    private PatroniNode(string name)
    {
        _name = name;
        _http = new HttpClient { BaseAddress = new Uri($"http://127.0.0.1:{_port}"), Timeout = TimeSpan.FromSeconds(10) };
    }

    public string ConfigurationFile => Path.Combine(_home, "patroni.yml");

    /// <param name="name">The node's name.</param>
    /// <param name="settings">The scope and the store, in YAML.</param>
    /// <param name="cancellationToken">A token that cancels the operation.</param>
    public static async Task<PatroniNode> Start(string name, string settings, CancellationToken cancellationToken)
    {
        var node = new PatroniNode(name);
        try
        {
            await node.Begin(settings, cancellationToken);
            return node;
        }
        catch
        {
            await node.DisposeAsync();
            throw;
        }
    }

    /// <summary>
    /// The database's role according to Patroni ("primary", "replica"), and its timeline, which advances with each promotion; null while
    /// Patroni does not respond.
    /// </summary>
    public async Task<(string Role, int Timeline)?> State(CancellationToken cancellationToken)
    {
        try
        {
            using var answer = await _http.GetAsync(new Uri("/patroni", UriKind.Relative), cancellationToken);
            using var state = JsonDocument.Parse(await answer.Content.ReadAsStringAsync(cancellationToken));
            return state.RootElement.TryGetProperty("timeline", out var timeline)
                ? (state.RootElement.GetProperty("role").GetString() is "master" or "primary" ? "primary" : "replica", timeline.GetInt32())
                : null;
        }
        catch (Exception e) when (e is HttpRequestException or TaskCanceledException && !cancellationToken.IsCancellationRequested)
        {
            return null;
        }
    }

    /// <summary>Waits until <see cref="State"/> reports this role and timeline.</summary>
    /// <exception cref="InvalidOperationException">Patroni has exited. The message includes its log.</exception>
    public Task Becomes(string role, int timeline, CancellationToken cancellationToken) => Eventually.Holds(
        $"{_name} is {role} of timeline {timeline}",
        async () => _patroni is { HasExited: false }
            ? await State(cancellationToken) == (role, timeline)
            : throw new InvalidOperationException($"Patroni has ended. Its log:\n{string.Join('\n', _patroni?.Lines ?? [])}"),
        IntegrationTest.Generous,
        cancellationToken);

    /// <summary>Runs a statement; returns its first value.</summary>
    public Task<object?> Execute(string sql, CancellationToken cancellationToken) =>
        PostgresServer.Execute($"Host=127.0.0.1;Port={_databasePort};Username=postgres;Database=postgres", sql, cancellationToken);

    /// <summary>Kills both processes together, as a power failure would.</summary>
    public async Task Kill(CancellationToken cancellationToken)
    {
        // The database holds Patroni's output open, so Patroni is awaited only after both have been signaled.
        var patroni = _patroni?.Kill(cancellationToken) ?? Task.CompletedTask;
        var file = Path.Combine(DataDirectory, "postmaster.pid");
        if (File.Exists(file) && int.TryParse(File.ReadLines(file).First(), CultureInfo.InvariantCulture, out var database))
        {
            await Eventually.Holds("PostgreSQL has ended", () => Task.FromResult(!Signals.TrySend(database, Signals.Quit)), IntegrationTest.Generous, cancellationToken);
        }

        await patroni;
    }

    public async ValueTask DisposeAsync()
    {
        _http.Dispose();
        await Kill(CancellationToken.None);
        await (_patroni?.DisposeAsync() ?? ValueTask.CompletedTask);
        Directory.Delete(_home, recursive: true);
    }

    private string DataDirectory => Path.Combine(_home, "data");

    private async Task Begin(string settings, CancellationToken cancellationToken)
    {
        var programs = Needs.Use(Need.Postgres);
        var patroni = Needs.Use(Need.Patroni);

        await File.WriteAllTextAsync(
            ConfigurationFile,
            $$$"""
            {{{settings}}}
            name: {{{_name}}}
            restapi: {listen: "127.0.0.1:{{{_port}}}", connect_address: "127.0.0.1:{{{_port}}}"}
            bootstrap:
              dcs: {ttl: 30, loop_wait: 1, retry_timeout: 14}
              initdb: [{encoding: UTF8}, {locale: C}, no-sync]
            postgresql:
              listen: "127.0.0.1:{{{_databasePort}}}"
              connect_address: "127.0.0.1:{{{_databasePort}}}"
              data_dir: "{{{DataDirectory}}}"
              bin_dir: "{{{programs}}}"
              pgpass: "{{{Path.Combine(_home, "pgpass")}}}"
              authentication: {superuser: {username: postgres}, replication: {username: standby} }
              parameters: {unix_socket_directories: ""}
              pg_hba: ["host all all 127.0.0.1/32 trust", "host replication all 127.0.0.1/32 trust"]
            """,
            cancellationToken);
        await Unprivileged.Own(_home, cancellationToken);
        _patroni = new Daemon(Unprivileged.Start(patroni, [ConfigurationFile], ("HOME", _home)));
    }
}
