using System.Reflection;
using System.Runtime.CompilerServices;

namespace Granary.Orleans.Moving.Listing;

/// <summary>The few calls of StackExchange.Redis that a listing needs, through the application's own copy of it.</summary>
internal sealed class RedisConnection : IAsyncDisposable
{
    private const int DefaultDatabase = -1;
    private const int KeysPerScan = 1000;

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

    /// <summary>Sends a command without waiting for earlier ones. A key from <see cref="KeysUnder"/> routes it in a cluster.</summary>
    public Task Send(string command, params object[] arguments) => (Task)_execute.Invoke(_database, command, arguments)!;

    public byte[]?[] ArrayOf(Task completed) => (byte[]?[])_toArrays.Invoke(null, _resultOf.Invoke(completed))!;

    public string? TextOf(Task completed) => _resultOf.Invoke(completed)!.ToString();

    public ValueTask DisposeAsync() => _isShared ? default : ((IAsyncDisposable)_multiplexer).DisposeAsync();

    private static IAsyncEnumerable<object> Box<T>(IAsyncEnumerable<T> items) => items.Select(static item => (object)item!);

    // Outside a Redis cluster, an unreachable server is a former or future primary with the same keys.
    private List<object> Primaries()
    {
        var servers = (IEnumerable<object>)TypeOf("IConnectionMultiplexer").GetMethod("GetServers")!.Call(_multiplexer);
        var primaries = servers.Where(server => Of(server, "IsReplica") is false && $"{Of(server, "ServerType")}" != "Sentinel").ToList();
        var connected = primaries.FindAll(server => Of(server, "IsConnected") is true);
        var isCluster = connected.Exists(server => $"{Of(server, "ServerType")}" == "Cluster");
        return connected.Count == 0 || (isCluster && connected.Count < primaries.Count)
            ? throw new IOException("A primary of Redis is unreachable, so a list of its keys would be incomplete.")
            : connected;

        object? Of(object server, string property) => TypeOf("IServer").GetProperty(property)!.GetValue(server);
    }

    private Type TypeOf(string name) => _library.GetType($"StackExchange.Redis.{name}", throwOnError: true)!;
}
