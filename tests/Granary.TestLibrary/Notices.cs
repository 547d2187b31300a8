namespace Granary.TestLibrary;

internal enum Urgency
{
#if CHANGED && !DECLARED
    High,
    Low,
#else
    Low,
    High,
#endif
}

internal interface IInbox : IGrainWithStringKey
{
    Task<string[]> List();
}

[GenerateSerializer]
internal sealed record Notice(string Text, Urgency Urgency);

[GenerateSerializer]
#if CHANGED
internal sealed record Leaflet(string Text);
#else
internal sealed record Flyer(string Text);
#endif

#if CHANGED
[ImplicitStreamSubscription("notices")]
internal sealed class InboxGrain : Grain<List<string>>, IInbox, IQueueHandler<Notice>, IQueueHandler<Leaflet>
#else
[ImplicitStreamSubscription("notices"), ImplicitStreamSubscription("adverts")]
internal sealed class InboxGrain : Grain<List<string>>, IInbox, IQueueHandler<Notice>, IQueueHandler<Flyer>
#endif
{
    public Task<string[]> List() => Task.FromResult<string[]>([.. State.Order(StringComparer.Ordinal)]);

    public Task HandleAsync(Notice item, StreamId stream)
    {
#if !CHANGED
        ArgumentOutOfRangeException.ThrowIfEqual(item.Text, "failed");
#endif
        State.Add($"{item.Text}:{item.Urgency}");
        return Task.CompletedTask;
    }

#if CHANGED
    public Task HandleAsync(Leaflet item, StreamId stream) => Task.CompletedTask;
#else
    public Task HandleAsync(Flyer item, StreamId stream) => Task.CompletedTask;
#endif
}

#if DECLARED
[GrainType("postman")]
#endif
[ImplicitStreamSubscription("mail")]
#if CHANGED
internal sealed class CourierGrain
#else
internal sealed class PostmanGrain
#endif
    : Grain<int>, IGrainWithStringKey, IQueueHandler<string>
{
    public Task HandleAsync(string item, StreamId stream) => Task.FromResult(State++);
}
