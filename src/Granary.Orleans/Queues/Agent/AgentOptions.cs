using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Granary.Orleans.Queues.Agent;

/// <summary>The settings of Orleans' pulling agent that the queues need.</summary>
internal static class AgentOptions
{
    // After this time the agent notifies the subscriber of the failure. The cursor then gives it the same message again.
    private static readonly TimeSpan AgentRetryTime = TimeSpan.FromSeconds(5);

    public static void Configure(OptionsBuilder<StreamPullingAgentOptions> agents) => agents
        .Configure<IOptionsMonitor<GranaryQueueOptions>>((agent, queues) =>
        {
            // A read waits for items, so this is only the pause while a stream's subscribers are looked up.
            agent.GetQueueMsgsTimerPeriod = TimeSpan.FromMilliseconds(5);
            var retryTime = queues.Get(agents.Name).RetryTime;
            agent.MaxEventDeliveryTime = retryTime < AgentRetryTime ? retryTime : AgentRetryTime;

            // Until then, a finished stream keeps a key in the PubSubStore, and the agent visits it before each read.
            agent.StreamInactivityPeriod = TimeSpan.FromMinutes(1);
        })
        .Validate(
            static agent => agent.BatchContainerBatchSize == 1,
            "Granary's queue streams need BatchContainerBatchSize = 1, because Orleans reads a larger batch before it delivers it.");
}
