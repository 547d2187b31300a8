using Grpc.Core;
using Grpc.Net.Client;

namespace Granary.Client.Connections;

/// <summary>A gRPC channel to the member that an endpoint has led to. It closes when its endpoint and all calls have released it.</summary>
internal sealed class Connection : IDisposable
{
    private readonly GrpcChannel _channel;
    private readonly CancellationTokenRegistration _closing;

    // The endpoint has the first reference.
    private int _references = 1;
    private volatile bool _isRetired;

    public Connection(Endpoints all, Endpoint endpoint, int number)
    {
        Endpoint = endpoint;
        Transports = new Transports(all.Settings, firstAddress: number);

        // With our own HttpClient, a call that finds no socket opens one itself, without gRPC's reconnect backoff.
        var options = new GrpcChannelOptions
        {
            HttpClient = new HttpClient(Transports.CreateHandler()) { Timeout = Timeout.InfiniteTimeSpan },
            DisposeHttpClient = true,
            MaxReceiveMessageSize = null,
            MaxSendMessageSize = null,
        };
        _channel = GrpcChannel.ForAddress(endpoint.Address, options);
        Invoker = _channel.CreateCallInvoker();
        Health = new ConnectionHealth(all, this);
        Unary = new UnaryCalls(all, this);
        Product = new ServerProduct(Invoker);
        _closing = all.Closed.UnsafeRegister(static channel => ((GrpcChannel)channel!).Dispose(), _channel);
    }

    public Endpoint Endpoint { get; }

    public Transports Transports { get; }

    public CallInvoker Invoker { get; }

    public ConnectionHealth Health { get; }

    public UnaryCalls Unary { get; }

    public ServerProduct Product { get; }

    public bool HasCalls => Volatile.Read(ref _references) > (_isRetired ? 0 : 1);

    /// <summary>Keeps the connection open until <see cref="Dispose"/>. Returns false if it is closed already.</summary>
    public bool TryAcquire()
    {
        for (var count = Volatile.Read(ref _references); count > 0; count = Volatile.Read(ref _references))
        {
            if (Interlocked.CompareExchange(ref _references, count + 1, count) == count)
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>Releases the endpoint's reference. The calls in flight continue.</summary>
    public void Retire()
    {
        _isRetired = true;
        Dispose();
    }

    /// <summary>Releases one reference.</summary>
    public void Dispose()
    {
        if (Interlocked.Decrement(ref _references) == 0)
        {
            _closing.Unregister();
            _channel.Dispose();
        }
    }
}
