using Orleans;
using Orleans.Runtime;
using Orleans.Streams;

namespace Granary.Orleans.Tests.Changes;

internal interface IMemberGrain : IGrainWithStringKey
{
    /// <summary>Stores a state and a reminder, and subscribes to some streams.</summary>
    Task Join(params string[] streams);
}

/// <summary>Fails at each item.</summary>
[ImplicitStreamSubscription(Implicit)]
internal sealed class MemberGrain : Grain<List<string>>, IMemberGrain, IQueueHandler<int>, IRemindable
{
    public const string Implicit = "members";
    public const string Explicit = "topics";

    public async Task Join(params string[] streams)
    {
        State.Add("member");
        await WriteStateAsync();
        await this.RegisterOrUpdateReminder("renewal", TimeSpan.FromDays(1), TimeSpan.FromDays(1));
        foreach (var key in streams)
        {
            await this.GetStreamProvider(GranaryQueueStreams.ProviderName).GetStream<int>(Explicit, key).SubscribeHandlerAsync(this);
        }
    }

    public Task HandleAsync(int item, StreamId stream) => throw new InvalidOperationException("It takes no item.");

    public Task ReceiveReminder(string reminderName, TickStatus status) => Task.CompletedTask;
}
