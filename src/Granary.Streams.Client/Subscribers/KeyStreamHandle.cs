using Newtonsoft.Json;
using Orleans.Runtime;
using Orleans.Streams;

namespace Granary.Streams.Subscribers;

/// <summary>The handle of a subscription. Grains keep it in their state, so its name and its fields are a stored format.</summary>
[GenerateSerializer, Alias("Granary.KeyStreamHandle"), JsonObject(MemberSerialization.OptIn)]
internal sealed class KeyStreamHandle : StreamSubscriptionHandle<Commit>
{
    [Id(0), JsonProperty("stream")]
    private readonly KeyStream _stream;

    [Id(1), JsonProperty("id")]
    private readonly Guid _id;

    [Id(2), JsonProperty("subscriber")]
    private readonly string _subscriber;

    [NonSerialized]
    private bool _isUsed;

    public KeyStreamHandle(KeyStream stream, Guid id, string subscriber) => (_stream, _id, _subscriber) = (stream, id, subscriber);

    public override StreamId StreamId => _stream.StreamId;

    public override string ProviderName => _stream.ProviderName;

    public override Guid HandleId => _id;

    public override async Task UnsubscribeAsync()
    {
        await Subscriber().Unsubscribe(StreamId, _id);
        _isUsed = true;
    }

    public override Task<StreamSubscriptionHandle<Commit>> ResumeAsync(
        IAsyncObserver<Commit> observer, StreamSequenceToken? token = null) => Resume(new CommitHandler(observer), token);

    public override Task<StreamSubscriptionHandle<Commit>> ResumeAsync(
        IAsyncBatchObserver<Commit> observer, StreamSequenceToken? token = null) => Resume(new CommitHandler(observer), token);

    public override bool Equals(StreamSubscriptionHandle<Commit>? other) => other is KeyStreamHandle && other.HandleId == _id;

    public override bool Equals(object? obj) => Equals(obj as KeyStreamHandle);

    public override int GetHashCode() => _id.GetHashCode();

    public override string ToString() => $"subscription {_id} to {StreamId}";

    private async Task<StreamSubscriptionHandle<Commit>> Resume(CommitHandler handler, StreamSequenceToken? token)
    {
        if (!await Subscriber().Resume(StreamId, _id, handler, KeyStream.RevisionOf(token)))
        {
            throw new InvalidOperationException($"The {this} has ended. Subscribe again.");
        }

        _isUsed = true;
        return new KeyStreamHandle(_stream, _id, _subscriber);
    }

    private ISubscriber Subscriber()
    {
        if (_isUsed)
        {
            throw new InvalidOperationException("The handle was used to unsubscribe or resume. Use the handle that ResumeAsync returns.");
        }

        var current = _stream.CurrentSubscriber();
        return current.Name == _subscriber
            ? current
            : throw new InvalidOperationException($"The {this} belongs to {_subscriber}. Resume it or unsubscribe there.");
    }
}
