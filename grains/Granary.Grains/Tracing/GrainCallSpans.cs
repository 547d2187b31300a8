using System.Diagnostics;

namespace Granary.Grains.Tracing;

/// <summary>Gives each call to one of Granary's grains a span, if its request is sampled. A filter slows every call, so it is registered only with tracing.</summary>
public sealed class GrainCallSpans : IOutgoingGrainCallFilter
{
    public Task Invoke(IOutgoingGrainCallContext context) =>
        GrainTrace.IsSampled && context.InterfaceName.StartsWith("Granary.Grains.", StringComparison.Ordinal) ? Trace(context) : context.Invoke();

    private static async Task Trace(IOutgoingGrainCallContext context)
    {
        // The type of the reference, because the method may be declared by a base interface.
        var type = context.InterfaceType.ToString()!;
        using var span = GrainTrace.StartCall($"{type[(type.LastIndexOf('.') + 1)..]}/{context.MethodName}");
        span?.SetTag("granary.grain", context.TargetId.ToString());
        try
        {
            await context.Invoke();
        }
        catch (Exception exception) when (exception is OrleansException or TimeoutException)
        {
            // Any other exception is the grain's response, which the RPC's span reports.
            span?.SetStatus(ActivityStatusCode.Error, exception.GetType().Name);
            throw;
        }
    }
}
