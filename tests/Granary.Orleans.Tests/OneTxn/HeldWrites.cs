using Microsoft.Extensions.Hosting;
using Orleans.Hosting;

namespace Granary.Orleans.Tests.OneTxn;

/// <summary>Holds back a silo's writes that have a text in a key, until it is disposed.</summary>
internal sealed class HeldWrites : IDisposable
{
    private readonly TaskCompletionSource _reached = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _released = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public HeldWrites(IHost host, string text)
        : this(host.Calls(), text)
    {
    }

    public HeldWrites(ISiloBuilder silo, string text)
        : this(FaultyCalls.Of(silo), text)
    {
    }

    private HeldWrites(FaultyCalls calls, string text) => calls.OnWrite = async request =>
    {
        if (FaultyCalls.HasKey(request, text))
        {
            _reached.TrySetResult();
            await _released.Task;
        }

        return WriteFault.None;
    };

    /// <summary>Completes when the first write is held.</summary>
    public Task Reached => _reached.Task.WaitAsync(Generous, TestContext.Current.CancellationToken);

    public void Dispose() => _released.TrySetResult();
}
