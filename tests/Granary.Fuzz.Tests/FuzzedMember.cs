using System.Buffers.Binary;
using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using Google.Protobuf;
using Granary.Log.Segments;
using Granary.Replication.Engines;
using Granary.Replication.Raft;
using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Log;
using Granary.Replication.Raft.Network;
using Granary.Replication.Raft.Wire;
using Granary.Storage.Stores.Memory;
using Microsoft.Extensions.Logging;

namespace Granary.Fuzz.Tests;

/// <summary>One of two founders of a Raft cluster, in this process. The test takes the place of the other.</summary>
internal sealed class FuzzedMember : ILoggerFactory, ILogger
{
    public const int MaxRecordBytes = 64 << 10;

    private static readonly TimeSpan ResponseTimeout = TimeSpan.FromSeconds(30);

    private readonly DirectoryInfo _home = Directory.CreateTempSubdirectory("granary-fuzz-");
    private readonly ConcurrentQueue<string> _errors = new();
    private readonly MemoryStore _store = new();
    private readonly RaftEngineOptions _options;
    private readonly IPEndPoint _endpoint = new(IPAddress.Loopback, LoopbackPorts.Take());
    private PeerPort? _port;
    private RaftEngine? _engine;

    public FuzzedMember()
    {
        var founders = new InitialCluster([("a", [$"http://{_endpoint}"]), ("b", [$"http://127.0.0.1:{LoopbackPorts.Take()}"])]);
        _options = new RaftEngineOptions
        {
            Directory = new RaftDirectory(Path.Combine(_home.FullName, "raft")),
            Name = "a",
            PeerUrls = founders.UrlsOf("a"),
            InitialCluster = founders,
            Journal = static path => new SegmentLogOptions { Directory = path, SegmentBytes = 1 << 20, MaxRecordBytes = MaxRecordBytes },
            Times = new ClusterTimes { HeartbeatInterval = TimeSpan.FromMilliseconds(8) },
        };
        Hello = new Hello { ClusterId = founders.StateOf(0).ClusterId, MemberId = founders.IdOf("b"), ElectionTimeoutMilliseconds = 1000 };
    }

    /// <summary>The other founder's hello. No input has a URL, so that no mutation can make the member connect elsewhere.</summary>
    public Hello Hello { get; }

    /// <summary>The start of a valid connection.</summary>
    public byte[] Handshake => [.. PeerConnection.Preface, 0, .. Framed(Hello.ToByteArray())];

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public static byte[] Framed(byte[] message, int? length = null)
    {
        byte[] frame = [0, 0, 0, 0, .. message];
        BinaryPrimitives.WriteInt32BigEndian(frame, length ?? message.Length);
        return frame;
    }

    /// <summary>Starts the member, or restarts it from its journal or from scratch.</summary>
    public async Task Start(bool fromScratch = false)
    {
        Interlocked.Exchange(ref _engine, null)?.Dispose();
        if (fromScratch)
        {
            Directory.Delete(_options.Directory.Path, recursive: true);
        }

        _port?.Dispose();
        _port = new PeerPort([_endpoint]);
        _engine = await RaftEngine.Start(_options, _port, _store, this, Cancellation);
    }

    /// <summary>Sends bytes on a new connection, and waits until the member has closed it.</summary>
    public async Task Send(byte[] bytes, bool endsInput = true)
    {
        using var client = new TcpClient();
        await client.ConnectAsync(_endpoint, Cancellation);
        try
        {
            var stream = client.GetStream();
            await stream.WriteAsync(bytes, Cancellation);
            if (endsInput)
            {
                client.Client.Shutdown(SocketShutdown.Send);
            }

            await stream.CopyToAsync(Stream.Null, Cancellation).WaitAsync(ResponseTimeout, Cancellation);
        }
        catch (Exception exception) when (exception is IOException or SocketException)
        {
            // The member has closed the connection with input unread.
        }
    }

    public async Task<PeerResponse> Call(PeerRequest request)
    {
        using var connection = await PeerConnection.Connect(_options.PeerUrls[0], Hello, security: null, Cancellation);
        await connection.Send(request, Cancellation);
        return await connection.Receive(PeerResponse.Parser, MessageLimits.StateBytes, Cancellation).AsTask()
            .WaitAsync(ResponseTimeout, Cancellation);
    }

    public async Task AssertHealthy()
    {
        Assert.True(_errors.IsEmpty, string.Join('\n', _errors));
        Assert.Null(_engine!.Failed.IsCompleted ? await _engine.Failed : null);
        Assert.True((await Call(new PeerRequest { Ping = new Empty() })).Raft.IsAccepted);
    }

    public void Dispose()
    {
        _engine?.Dispose();
        _port?.Dispose();
        _store.Dispose();
        _home.Delete(recursive: true);
    }

    ILogger ILoggerFactory.CreateLogger(string categoryName) => this;

    void ILoggerFactory.AddProvider(ILoggerProvider provider) => throw new NotSupportedException();

    IDisposable? ILogger.BeginScope<TState>(TState state) => null;

    bool ILogger.IsEnabled(LogLevel logLevel) => logLevel >= LogLevel.Error;

    void ILogger.Log<TState>(
        LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter) =>
        _errors.Enqueue($"{formatter(state, exception)} {exception}");
}
