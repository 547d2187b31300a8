using Google.Protobuf;
using Granary.Client.Connections;
using Granary.Protos;
using Grpc.Core;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Hosting;

namespace Granary.Orleans.Tests.OneTxn;

/// <summary>A silo's connection to the store, which fails on request.</summary>
internal sealed class FaultyCalls(ICalls calls) : ICalls
{
    /// <summary>Runs before each write is sent, and decides about it.</summary>
    public Func<IMessage, Task<WriteFault>> OnWrite { get; set; } = static _ => Task.FromResult(WriteFault.None);

    /// <summary>Whether new watches take progress requests. Those of an old etcd do not.</summary>
    public bool HasProgress { get; set; } = true;

    /// <summary>Whether calls fail as in a killed process. Those for the membership table work, or Orleans would never stop.</summary>
    public bool IsCut { get; set; }

    public TimeSpan CallTimeout => calls.CallTimeout;

    public bool PassesBatches => calls.PassesBatches;

    public static void AddTo(ISiloBuilder silo, GranaryClient store) => silo.Services
        .AddSingleton(new FaultyCalls(store.Txn().Calls))
        .AddSingleton<IGranaryClient>(static all => new GranaryClient(all.GetRequiredService<FaultyCalls>(), TimeProvider.System));

    public static FaultyCalls Of(ISiloBuilder silo) =>
        (FaultyCalls)silo.Services.Last(static service => service.ServiceType == typeof(FaultyCalls)).ImplementationInstance!;

    /// <summary>Whether a request has a key that contains a text.</summary>
    public static bool HasKey(IMessage request, string text) =>
        request.ToByteString().ToStringUtf8().Contains(text, StringComparison.Ordinal);

    /// <summary>Fails the next write of an account's state.</summary>
    public void FailNextWrite(WriteFault fault)
    {
        var isDone = false;
        OnWrite = request =>
            Task.FromResult(HasKey(request, "/account/") && !Interlocked.Exchange(ref isDone, true) ? fault : WriteFault.None);
    }

    public async Task<TResponse> Invoke<TRequest, TResponse>(
        UnaryMethod<TRequest, TResponse> method, TRequest request, CancellationToken cancellationToken, TimeSpan? atMost = null)
        where TRequest : IMessage
        where TResponse : class, IMessage<TResponse>
    {
        var fault = method.Kind == CallKind.Read ? WriteFault.None : await OnWrite(request);
        var response = IsLost() || fault == WriteFault.LostRequest ? null : await calls.Invoke(method, request, cancellationToken, atMost);
        return response is not null && !IsLost() && fault == WriteFault.None
            ? response
            : throw new GranaryException("The connection was lost.", StatusCode.Unavailable, mayHaveHappened: true);

        bool IsLost() => IsCut && !HasKey(request, "/membership/");
    }

    public IAsyncEnumerable<WatchPart> Watch(WatchCreateRequest request, CancellationToken cancellationToken) =>
        calls.Watch(request, cancellationToken);

    public IAsyncEnumerable<WatchPart> WatchWithProgress(WatchCreateRequest request, WatchProgress progress, CancellationToken token) =>
        HasProgress ? calls.WatchWithProgress(request, progress, token) : calls.Watch(request, token);

    public IAsyncEnumerable<SnapshotResponse> Snapshot(SnapshotRequest request, CancellationToken cancellationToken) =>
        calls.Snapshot(request, cancellationToken);

    public void Dispose()
    {
        // The cluster owns the connection.
    }
}

public enum WriteFault
{
    None,
    LostRequest,
    LostResponse,
}
