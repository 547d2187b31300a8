using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using Granary.Streams.Reading;
using Orleans.Streams;

namespace Granary.Streams.Subscribers;

/// <summary>Calls an application's observer, which takes either single commits or batches.</summary>
internal sealed class CommitHandler
{
    private readonly IAsyncObserver<Commit>? _single;
    private readonly IAsyncBatchObserver<Commit>? _batch;

    public CommitHandler(IAsyncObserver<Commit> observer) => _single = observer ?? throw new ArgumentNullException(nameof(observer));

    public CommitHandler(IAsyncBatchObserver<Commit> observer) => _batch = observer ?? throw new ArgumentNullException(nameof(observer));

    /// <summary>The observer, if it takes batches.</summary>
    public IAsyncBatchObserver<Commit>? BatchObserver => _batch;

    /// <summary>False if the application has passed only a delegate for commits, so that Orleans' default ignores each error.</summary>
    [UnconditionalSuppressMessage("Trimming", "IL2075", Justification = "Only an Orleans application asks, and that is not trimmed.")]
    [UnconditionalSuppressMessage("Trimming", "IL2026", Justification = "Only an Orleans application asks, and that is not trimmed.")]
    public bool HasErrorHandler
    {
        get
        {
            var observer = (object?)_single ?? _batch!;
            var orleans = typeof(AsyncObservableExtensions).Assembly;
            if (observer.GetType().Assembly != orleans)
            {
                return true;
            }

            var fields = observer.GetType().GetFields(BindingFlags.Instance | BindingFlags.NonPublic);
            var onError = fields.FirstOrDefault(static one => one.FieldType == typeof(Func<Exception, Task>))?.GetValue(observer);
            return onError is Delegate handler && handler.Method.Module.Assembly != orleans;
        }
    }

    /// <summary>Passes the first item to the observer, or all commits before the next gap or empty one to a batch observer.</summary>
    /// <returns>The position after the items that were passed.</returns>
    public async ValueTask<ItemPosition> Handle(ArraySegment<StreamItem> items, DeliverySpans spans, int attempt)
    {
        if (items[0] is { Commit: null } gap)
        {
            var error = gap.ToError();
            await (_single?.OnErrorAsync(error) ?? _batch!.OnErrorAsync(error));
            return gap.Next;
        }

        var count = _batch is null ? 1 : items.TakeWhile(static item => item.Commit is { Events.Count: > 0 }).Count();
        items = items[..count];
        using var span = spans.Start(items, attempt);
        try
        {
            await OnNext(items);
            return items[^1].Next;
        }
        catch (Exception exception) when (span is not null)
        {
            span.SetStatus(ActivityStatusCode.Error, exception.GetType().Name);
            throw;
        }
    }

    private Task OnNext(ArraySegment<StreamItem> items)
    {
        if (_single is not null)
        {
            return _single.OnNextAsync(items[0].Commit!, TokenOf(items[0]));
        }

        var commits = items.Select(static item => new SequentialItem<Commit>(item.Commit!, TokenOf(item))).ToList();
        return _batch!.OnNextAsync(commits);
    }

    private static RevisionToken TokenOf(StreamItem item) => new(item.Revision);
}
