using System.Collections;
using System.Diagnostics.CodeAnalysis;
using Orleans.Streams;

namespace Granary.Orleans;

/// <summary>
/// Publishes items to queue streams together with a grain's state. The grain's next <c>WriteStateAsync</c> or <c>ClearStateAsync</c> on
/// Granary's grain storage stores both, or neither. A grain gets its outbox as a parameter of its constructor.
/// </summary>
/// <remarks>
/// After a failed write, the items stay with that state. Writing it again stores them once, and reading it discards them together with the
/// unsaved changes. A unit test passes a <see cref="Testing.TestOutbox"/>.
/// </remarks>
[SuppressMessage("Design", "CA1063", Justification = "Only this package derives from it, and it has no unmanaged resources.")]
public abstract class GranaryOutbox : IDisposable
{
    private protected GranaryOutbox()
    {
    }

    /// <summary>The number of items that wait for a write.</summary>
    public int Count => Waiting.Count;

    private protected abstract IList Waiting { get; }

    /// <summary>Stages an item as it is now. It follows the items that the grain has published to the stream before the write.</summary>
    /// <exception cref="ArgumentException">The stream is not a queue stream of Granary.</exception>
    /// <exception cref="InvalidOperationException">The staged items would exceed 256 KiB or 20 streams.</exception>
    public void Add<T>(IAsyncStream<T> stream, T item)
    {
        ArgumentNullException.ThrowIfNull(stream);
        Stage(stream, item);
    }

    /// <summary>Discards the staged items.</summary>
    public void Clear() => Waiting.Clear();

    /// <summary>Orleans calls this when the grain is deactivated. It warns of items that no write has tried to store.</summary>
    public void Dispose()
    {
        OnDisposed();
        GC.SuppressFinalize(this);
    }

    private protected abstract void Stage<T>(IAsyncStream<T> stream, T item);

    private protected virtual void OnDisposed()
    {
    }
}
