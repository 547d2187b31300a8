using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using Grpc.Net.Client;

namespace Granary.TestSupport;

/// <summary>
/// An etcd or a Granary with its own loopback port and data directory. Both stay the same across restarts. Disposing ends the server and
/// removes the directory. It is a child process, or in the quick tier on the .NET runtime usually a <see cref="HostedProgram"/>.
/// </summary>
public sealed class Server : IAsyncDisposable
{
    public const string Name = "one";

    /// <summary>A pseudo-flag that makes a cluster member use TLS between silos.</summary>
    public const string SecurePeers = "(secure peers)";

    private const string ReadyWords = "ready to serve client requests";
    private const string WitnessReadyWords = "ready to vote";
    private const int KeptLogLines = 20_000;

    // The number of members of every Granary whose test does not specify an engine. Each call goes to a random member.
    private static readonly int Silos = int.TryParse(Environment.GetEnvironmentVariable("GRANARY_TEST_SILOS"), CultureInfo.InvariantCulture, out var silos) ? silos : 1;

    // Whether those members use the Raft engine instead of PostgreSQL.
    private static readonly bool UsesRaft = Environment.GetEnvironmentVariable("GRANARY_TEST_ENGINE") == "raft";

    // The database in which each such Granary keeps its log, in its own schema, so that the same tests cover that engine. If none is
    // specified, a cluster uses a database started for this run.
    private static readonly Lazy<Task<string?>> Postgres = new(
        async () => StartsPostgres ? (await PostgresServer.StartForThisProcess()).ConnectionString() : GivenPostgres);

    private static readonly string[] LackWords = ["missing native code", "Dynamic code generation is not supported", nameof(MissingMethodException)];

    // A witness is another kind of program. Tracing exports the spans of the whole process, and that audit log uses its file descriptor.
    private static readonly string[] ProcessFlags = ["--witness", "distributed-tracing", "--audit-log=stderr"];

    private static readonly TimeSpan StartDeadline = TimeSpan.FromSeconds(180);
    private static readonly TimeSpan StopDeadline = TimeSpan.FromSeconds(120);

    private readonly string _home = Directory.CreateTempSubdirectory("granary-test-").FullName;
    private readonly List<string> _flags;
    private readonly int _port = LoopbackPorts.Take();
    private readonly int _peerPort = LoopbackPorts.Take();
    private readonly ConcurrentQueue<string> _log = new();
    private readonly List<Server> _companions = [];
    private readonly Server? _first;
    private IRunningServer? _process;
    private bool _canBeHosted;
    private string? _lack;
    private NamedStoreEndpoint? _namedStore;

    private Server(Product product, string[] flags, Server? first = null)
    {
        _first = first;
        Product = product;
        _flags = [.. flags];
        Channel = Channels.To(Address);
    }

    /// <summary>Whether the run's variables make every test need PostgreSQL.</summary>
    internal static bool StartsPostgres => GivenPostgres is null && Silos > 1 && !UsesRaft;

    private static string? GivenPostgres =>
        Environment.GetEnvironmentVariable("GRANARY_TEST_POSTGRES") is { Length: > 0 } connection ? connection : null;

    public Product Product { get; }

    public string Endpoint => $"127.0.0.1:{_port}";

    public string Address => $"http://{Endpoint}";

    /// <summary>The URL on which the server listens for other members.</summary>
    public string PeerAddress => $"{(_flags.Contains(SecurePeers) ? "https" : "http")}://127.0.0.1:{_peerPort}";

    /// <summary>The server's member name in its cluster.</summary>
    public string MemberName => $"{Name}-{_port}";

    /// <summary>The server's private directory, which contains its data directory.</summary>
    public string Home => _home;

    public string DataDirectory => Path.Combine(_home, "data");

    /// <summary>The flags of the next start. A later flag overrides an earlier one.</summary>
    public IList<string> Flags => _flags;

    /// <summary>A command that the next start runs Granary with, and that must replace itself with it; empty for none.</summary>
    public string[] Launcher { get; set; } = [];

    /// <summary>Environment variables for the server, in addition to those of this process.</summary>
    public IDictionary<string, string> Variables { get; } = new Dictionary<string, string>();

    /// <summary>The program of Granary's next start; null for the program under test.</summary>
    public string? Program { get; set; }

    /// <summary>Receives each line that the server logs.</summary>
    public Action<string>? OnLogLine { get; set; }

    public GrpcChannel Channel { get; private set; }

    public string Log => string.Join('\n', _log);

    /// <exception cref="InvalidOperationException">The server is not running.</exception>
    public int ProcessId => Child?.ProcessId ?? throw new InvalidOperationException("The server does not run.");

    /// <summary>The server's directory in <c>/proc</c>.</summary>
    public string ProcessDirectory => $"{Needs.Use(Need.Linux)}/{ProcessId}";

    public bool IsRunning => _process is { HasExited: false };

    /// <summary>Whether a log line reports that the server is ready.</summary>
    public static bool IsReadyLine(string line) =>
        line.Contains(ReadyWords, StringComparison.Ordinal) || line.Contains(WitnessReadyWords, StringComparison.Ordinal);

    public static async Task<Server> Start(Product product, CancellationToken cancellationToken, params string[] flags)
    {
        var server = new Server(product, flags);
        try
        {
            await server.StartAgain(cancellationToken);
            return server;
        }
        catch
        {
            await server.Remove();
            throw;
        }
    }

    /// <summary>
    /// Creates a server without starting it, so that a test can prepare its data directory before <see cref="StartAgain"/>.
    /// </summary>
    public static Server NotStarted(Product product, params string[] flags) => new(product, flags);

    /// <summary>
    /// Restarts the stopped or killed process with the same port and data, and returns when it is ready. The channel is replaced, because
    /// the old one would wait out its reconnect backoff.
    /// </summary>
    /// <exception cref="InvalidOperationException">The process exited before it was ready. The message includes its log.</exception>
    public async Task StartAgain(CancellationToken cancellationToken)
    {
        var founders = StartFounders(cancellationToken);
        var ready = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var process = await Spawn(CanBeHosted, line =>
        {
            if (IsReadyLine(line))
            {
                ready.TrySetResult();
            }
        });

        using var deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        deadline.CancelAfter(StartDeadline);
        var exited = process.WaitForExit(deadline.Token);
        if (await Task.WhenAny(ready.Task, exited) != ready.Task)
        {
            cancellationToken.ThrowIfCancellationRequested();
            var end = !exited.IsCanceled
                ? $"ended with {await exited}"
                : $"was not ready within {StartDeadline.TotalSeconds} s ({process.Describe()})";
            await Discard();
            throw new InvalidOperationException($"{Product} {end}. Its log:\n{Log}");
        }

        await founders;
        await (_namedStore?.Open(cancellationToken) ?? Task.CompletedTask);
        Channel.Dispose();
        Channel = Channels.ToAny([Address, .. await StartCompanions(cancellationToken)]);
    }

    /// <summary>Starts a process that is expected to refuse to run, and returns its exit code and output.</summary>
    public async Task<(int ExitCode, string Said)> StartExpectingRefusal(CancellationToken cancellationToken)
    {
        var said = new ConcurrentQueue<string>();
        var process = await Spawn(canBeHosted: false, said.Enqueue);
        using var deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        deadline.CancelAfter(StartDeadline);
        try
        {
            return (await Reap(process, deadline.Token), string.Join('\n', said));
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            throw new TimeoutException(
                $"{Product} still runs after {StartDeadline.TotalSeconds} s instead of refusing to start " +
                $"({process.Describe()}). Its log:\n{Log}");
        }
    }

    /// <summary>Sends SIGKILL, and waits for the process to exit. Responses that it has already sent are unaffected.</summary>
    public async Task Kill(CancellationToken cancellationToken)
    {
        if (Child is not { } process)
        {
            return;
        }

        process.Discard();
        await Reap(process, cancellationToken);
    }

    /// <summary>Sends SIGTERM, waits for the process to exit, and returns its exit code.</summary>
    public Task<int> Stop(CancellationToken cancellationToken)
    {
        _process?.Stop();
        return Ended("SIGTERM", cancellationToken);
    }

    /// <summary>Waits for the process to exit, and returns its exit code.</summary>
    /// <param name="cause">Why the process should exit, for the message of the <see cref="TimeoutException"/> if it does not.</param>
    /// <param name="cancellationToken">A token that cancels the wait.</param>
    public async Task<int> Ended(string cause, CancellationToken cancellationToken)
    {
        var process = _process ?? throw new InvalidOperationException("The server does not run.");
        using var deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        deadline.CancelAfter(StopDeadline);
        try
        {
            return await Reap(process, deadline.Token);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            throw new TimeoutException($"{Product} still runs {StopDeadline.TotalSeconds} s after {cause}. Its log:\n{Log}");
        }
    }

    /// <exception cref="InvalidOperationException">
    /// A native Granary was missing code. Orleans only logs that, and often falls back to another path.
    /// </exception>
    public async ValueTask DisposeAsync()
    {
        await Remove();
        if (_companions.Prepend(this).Select(static server => server._lack).FirstOrDefault(static lack => lack is not null) is { } lack)
        {
            throw new InvalidOperationException($"The native server lacks code; src/Granary.Server/Native/README.md says what to do. {lack}");
        }
    }

    private async Task Remove()
    {
        foreach (var companion in _companions)
        {
            await companion.Remove();
        }

        Channel.Dispose();
        await Discard();
        Directory.Delete(_home, recursive: true);
    }

    // Refused also in a run without a host, so that the native pass finds a test that would fail in one.
    private ChildServer? Child => _canBeHosted
        ? throw new InvalidOperationException("This test needs a process: mark it with [Trait(Tier.Name, Tier.Native)] or [OwnProcesses].")
        : (ChildServer?)_process;

    private bool CanBeHosted =>
        Product == Product.Granary && HostedProgram.SuitsTest && Program is null && Launcher.Length == 0 && Variables.Count == 0
        && !_flags.Any(static flag => ProcessFlags.Any(flag.Contains));

    // The database shared by all tests, if this server keeps its log there.
    private Task<string?> Database =>
        Product == Product.Granary && !_flags.Any(static flag => flag.StartsWith("--engine", StringComparison.Ordinal)) ? Postgres.Value : Task.FromResult<string?>(null);

    private string Schema => Path.GetFileName((_first ?? this)._home).ToLowerInvariant().Replace('-', '_');

    // No Raft member is ready alone, so the companions start with the first one.
    private Task StartFounders(CancellationToken cancellationToken)
    {
        if (!UsesRaft || Product != Product.Granary || _first is not null || _companions.Count > 0 || _flags.Exists(static flag => flag.StartsWith("--engine", StringComparison.Ordinal) || flag == "--listen-client-urls"))
        {
            return Task.CompletedTask;
        }

        _companions.AddRange(Enumerable.Range(1, Silos - 1).Select(_ => new Server(Product, [.. _flags], first: this)));
        var cluster = string.Join(',', _companions.Select(static one => $"{one.MemberName}={one.PeerAddress}").Append($"{Name}={PeerAddress}"));
        foreach (var member in _companions.Append(this))
        {
            member._flags.InsertRange(0, [$"--initial-cluster={cluster}", $"--listen-peer-urls={member.PeerAddress}", "--election-timeout=10000"]);
        }

        return Task.WhenAll(_companions.Select(companion => companion.StartAgain(cancellationToken)));
    }

    private async Task<IEnumerable<string>> StartCompanions(CancellationToken cancellationToken)
    {
        var takesCompanions = await Database is not null && _first is null && !_flags.Contains("--listen-client-urls");
        while (takesCompanions && _companions.Count < Silos - 1)
        {
            var companion = new Server(Product, [.. _flags], first: this);
            _companions.Add(companion);
            await companion.StartAgain(cancellationToken);
        }

        return _companions.Select(static companion => companion.Address);
    }

    private async Task<IRunningServer> Spawn(bool canBeHosted, Action<string> onLine)
    {
        if (_process is not null)
        {
            throw new InvalidOperationException("The server runs already.");
        }

        if (Subject.IsNamedStore && (Silos > 1 || UsesRaft || await Database is not null))
        {
            throw new InvalidOperationException("GRANARY_TEST_STORE=named excludes GRANARY_TEST_SILOS, _ENGINE and _POSTGRES: unset them.");
        }

        _namedStore ??= NamedStoreEndpoint.Of(this);
        var start = StartInfo(await Database);
        _canBeHosted = canBeHosted;
        if (canBeHosted && SharedHost.IsUsed)
        {
            return _process = HostedProgram.StartServer(start.ArgumentList, Keep);
        }

        if (Product == Product.Etcd)
        {
            return _process = new ChildServer(start, Signals.Terminate, Keep);
        }

        RunJournal.AddStart("process");
        return _process = new ChildServer(start, GranaryProgram.StopSignal, Keep);

        void Keep(string text)
        {
            if (LackWords.Any(words => text.Contains(words, StringComparison.Ordinal)))
            {
                _lack ??= text;
            }

            _log.Enqueue(text);
            if (_log.Count > KeptLogLines)
            {
                _log.TryDequeue(out _);
            }

            OnLogLine?.Invoke(text);
            onLine(text);
        }
    }

    private ProcessStartInfo StartInfo(string? database)
    {
        var start = new ProcessStartInfo
        {
            WorkingDirectory = _home,
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        foreach (var name in start.Environment.Keys.Where(name => name.StartsWith("ETCD", StringComparison.Ordinal)).ToList())
        {
            start.Environment.Remove(name);
        }

        foreach (var (name, value) in Variables)
        {
            start.Environment[name] = value;
        }

        var arguments = start.ArgumentList;
        if (Product == Product.Granary)
        {
            string[] command = [.. Launcher, Program ?? GranaryProgram.UnderTest, "serve"];
            start.FileName = command[0];
            Array.ForEach(command[1..], arguments.Add);
        }
        else
        {
            start.FileName = EtcdBinaries.Etcd;
            arguments.Add("--listen-peer-urls");
            arguments.Add($"http://127.0.0.1:{_peerPort}");
            arguments.Add("--initial-advertise-peer-urls");
            arguments.Add($"http://127.0.0.1:{_peerPort}");
            arguments.Add("--initial-cluster");
            arguments.Add($"{Name}=http://127.0.0.1:{_peerPort}");
        }

        // A test that sets the listen URLs must also connect by itself: the channel uses the address that this class chose.
        string[] listen = _flags.Contains("--listen-client-urls") ? [] : ["--listen-client-urls", Address, "--advertise-client-urls", Address];
        var isShared = _flags.Contains("--engine=postgres");
        string[] engine = database is not null
            ? [
                "--listen-peer-urls", PeerAddress, "--engine=postgres", $"--postgres={database}", $"--postgres-schema={Schema}",

                // On a busy machine a second may pass without a heartbeat, and a call in flight would then fail differently than on etcd.
                .. _flags.Any(static flag => flag.StartsWith("--election-timeout", StringComparison.Ordinal)) ? (string[])[] : ["--election-timeout=10000"],
            ]
            : isShared && !_flags.Any(static flag => flag.StartsWith("--listen-peer-urls", StringComparison.Ordinal)) ? ["--listen-peer-urls", PeerAddress]
            : [];
        foreach (var argument in (string[])["--name", isShared || _first is not null ? MemberName : Name, "--data-dir", DataDirectory, .. listen, .. engine, .. _flags.Where(static flag => flag != SecurePeers)])
        {
            arguments.Add(argument);
        }

        Array.ForEach(_namedStore?.Flags ?? [], arguments.Add);
        return start;
    }

    private async Task Discard()
    {
        if (_process is { } process)
        {
            process.Discard();
            await Ended("the end of its test", CancellationToken.None);
        }
    }

    private async Task<int> Reap(IRunningServer process, CancellationToken cancellationToken)
    {
        var exitCode = await process.WaitForExit(cancellationToken);
        process.Dispose();
        _process = null;
        return exitCode;
    }
}
