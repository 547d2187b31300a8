using System.Globalization;
using System.Reflection;
using System.Runtime.CompilerServices;

namespace Granary.Orleans.Moving.Listing;

/// <summary>The few calls of StackExchange.Redis that a listing needs, through the application's own copy of it.</summary>
internal sealed class RedisConnection : IAsyncDisposable
{
    private const int DefaultDatabase = -1;
    private const int KeysPerScan = 1000;
    private const int SlotCount = 16384;

    // In a line of CLUSTER NODES.
    private const int EpochField = 6;
    private const int FirstSlotField = 8;

    private readonly Assembly _library;
    private readonly object _multiplexer;
    private readonly bool _isShared;
    private readonly object _database;
    private readonly MethodInvoker _execute;
    private readonly MethodInvoker _resultOf;
    private readonly MethodInvoker _toArrays;

    private RedisConnection(Assembly library, object multiplexer, bool isShared)
    {
        _library = library;
        _multiplexer = multiplexer;
        _isShared = isShared;
        _database = TypeOf("IConnectionMultiplexer").GetMethod("GetDatabase")!.Call(multiplexer, DefaultDatabase, null);
        var execute = TypeOf("IDatabaseAsync").GetMethod("ExecuteAsync", [typeof(string), typeof(object[])])!;
        _execute = MethodInvoker.Create(execute);
        _resultOf = MethodInvoker.Create(execute.ReturnType.GetProperty("Result")!.GetMethod!);
        _toArrays = MethodInvoker.Create(
            TypeOf("RedisResult").GetMethods().Single(static one => one.Name == "op_Explicit" && one.ReturnType == typeof(byte[][])));
    }

    /// <summary>Connects as the provider with these options does.</summary>
    public static async Task<RedisConnection> Open(object options, CancellationToken cancellationToken)
    {
        var create = (Delegate)options.Property("CreateMultiplexer")!;
        var connecting = (Task)create.GetType().GetMethod("Invoke")!.Call(create, options);
        await connecting.WaitAsync(cancellationToken);
        var connection = (ITuple)connecting.Property("Result")!;
        return new RedisConnection(options.Property("ConfigurationOptions")!.GetType().Assembly, connection[0]!, (bool)connection[1]!);
    }

    public IAsyncEnumerable<object> KeysUnder(string prefix) =>
        KeysLike(string.Concat(prefix.Select(static one => one is '\\' or '*' or '?' or '[' or ']' ? $"\\{one}" : $"{one}")) + "*");

    /// <summary>Scans each primary. A key may come more than once.</summary>
    public IAsyncEnumerable<object> KeysLike(string pattern)
    {
        var scan = TypeOf("IServer").GetMethod("KeysAsync")!;
        var box = typeof(RedisConnection).GetMethod(nameof(Box), BindingFlags.NonPublic | BindingFlags.Static)!
            .MakeGenericMethod(TypeOf("RedisKey"));
        var match = Activator.CreateInstance(TypeOf("RedisValue"), pattern);
        var noFlags = Activator.CreateInstance(TypeOf("CommandFlags"));
        return Primaries().ToAsyncEnumerable().SelectMany(server =>
            (IAsyncEnumerable<object>)box.Call(null, scan.Call(server, DefaultDatabase, match, KeysPerScan, 0L, 0, noFlags)));
    }

    /// <summary>Describes each primary's connection, process and slots. A scan is complete only if they are the same after it.</summary>
    /// <remarks>A cursor means nothing to another process, and the client continues with it after a restart or a failover.</remarks>
    public async Task<string> DescribePrimaries()
    {
        var primaries = Primaries();
        List<string> facts = [];
        List<string> slots = [];
        foreach (var server in primaries)
        {
            var sockets = TypeOf("IServer").GetMethod("GetCounters")!.Call(server).Property("Interactive")!.Property("SocketCount");
            var process = (await Ask(server, "INFO")).Where(static line => line.Split(':')[0] is "run_id" or "role" or "master_replid");
            var nodes = IsInCluster(server) ? await Ask(server, "CLUSTER", "NODES") : [];
            var own = Array.Find(nodes, static line => line.Contains("myself", StringComparison.Ordinal))?.Split(' ') ?? [];
            slots.AddRange(own.Skip(FirstSlotField));
            facts.Add($"{Of(server, "EndPoint")} {sockets} {string.Join(' ', process)} {string.Join(' ', own.Skip(EpochField))}");
        }

        var isMigrating = slots.Exists(static range => range.StartsWith('['));
        if (isMigrating || (slots.Count > 0 && slots.Sum(CountSlots) != SlotCount))
        {
            throw new IOException("Slots of the Redis cluster are moving, so a list of its keys would be incomplete. Try again.");
        }

        return string.Join('\n', facts.Order(StringComparer.Ordinal));
    }

    /// <summary>Sends a command without waiting for earlier ones. A key from <see cref="KeysUnder"/> routes it in a cluster.</summary>
    public Task Send(string command, params object[] arguments) => (Task)_execute.Invoke(_database, command, arguments)!;

    public byte[]?[] ArrayOf(Task completed) => (byte[]?[])_toArrays.Invoke(null, _resultOf.Invoke(completed))!;

    public string? TextOf(Task completed) => _resultOf.Invoke(completed)!.ToString();

    public ValueTask DisposeAsync() => _isShared ? default : ((IAsyncDisposable)_multiplexer).DisposeAsync();

    private static IAsyncEnumerable<object> Box<T>(IAsyncEnumerable<T> items) => items.Select(static item => (object)item!);

    private static int CountSlots(string range)
    {
        var ends = Array.ConvertAll(range.Split('-'), static end => int.Parse(end, CultureInfo.InvariantCulture));
        return ends[^1] - ends[0] + 1;
    }

    // The client reserves these commands for connections with allowAdmin, but a script may run them. A server may deny them too.
    private async Task<string[]> Ask(object server, params string[] command)
    {
        const string Script = "local text = redis.pcall(unpack(ARGV)) return type(text) == 'string' and text or ''";
        var execute = TypeOf("IServer").GetMethod("ExecuteAsync", [typeof(string), typeof(object[])])!;
        object[] arguments = [Script, 0, .. command];
        var response = (Task)execute.Call(server, "EVAL", arguments);
        await response;
        return $"{TextOf(response)}".Split(['\r', '\n'], StringSplitOptions.RemoveEmptyEntries);
    }

    // Outside a Redis cluster, an unreachable server is a former or future primary with the same keys.
    private List<object> Primaries()
    {
        var servers = (IEnumerable<object>)TypeOf("IConnectionMultiplexer").GetMethod("GetServers")!.Call(_multiplexer);
        var primaries = servers.Where(server => Of(server, "IsReplica") is false && $"{Of(server, "ServerType")}" != "Sentinel").ToList();
        var connected = primaries.FindAll(server => Of(server, "IsConnected") is true);
        var isCluster = connected.Exists(IsInCluster);
        return connected.Count == 0 || (isCluster && connected.Count < primaries.Count)
            ? throw new IOException("A primary of Redis is unreachable, so a list of its keys would be incomplete.")
            : connected;
    }

    private bool IsInCluster(object server) => $"{Of(server, "ServerType")}" == "Cluster";

    private object? Of(object server, string property) => TypeOf("IServer").GetProperty(property)!.GetValue(server);

    private Type TypeOf(string name) => _library.GetType($"StackExchange.Redis.{name}", throwOnError: true)!;
}
