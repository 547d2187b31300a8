using System.Reflection;
using System.Runtime.ExceptionServices;
using Microsoft.Extensions.DependencyInjection;
using Orleans;
using Orleans.Runtime;
using Orleans.Serialization;
using Orleans.Serialization.Invocation;

namespace Granary.Orleans.Activations;

/// <summary>Runs a grain's method in place of Orleans. A grain that is its own filter runs inside all others, and gets this.</summary>
internal sealed class MethodCall(IIncomingGrainCallContext call, UnitOfWork unit) : IIncomingGrainCallContext
{
    public IInvokable Request => call.Request;

    public object Grain => call.Grain;

    public GrainId? SourceId => call.SourceId;

    public GrainId TargetId => call.TargetId;

    public IGrainContext TargetContext => call.TargetContext;

    public GrainInterfaceType InterfaceType => call.InterfaceType;

    public string InterfaceName => call.InterfaceName;

    public string MethodName => call.MethodName;

    public MethodInfo InterfaceMethod => call.InterfaceMethod;

    public MethodInfo ImplementationMethod => call.ImplementationMethod;

    public object? Result { get => call.Result; set => call.Result = value; }

    public Response? Response { get => call.Response; set => call.Response = value; }

    public static bool IsNeeded(IIncomingGrainCallContext call, UnitOfWork unit) =>
        call.Grain is IIncomingGrainCallFilter || unit.Journal is not null;

    public async Task Start() => await (Grain is IIncomingGrainCallFilter filter ? filter.Invoke(this) : RunMethod());

    public Task Invoke() => CallFilter.Observe(RunMethod(), unit);

    private async Task RunMethod()
    {
        Response = unit.Journal is { } journal ? await journal.Run(() => Request.Invoke().AsTask()) : await Request.Invoke();
        if (Response.Exception is { } failure)
        {
            ExceptionDispatchInfo.Throw(failure);
        }

        // The caller may be in this process, and must not share the grain's objects.
        Response = TargetContext.ActivationServices.GetRequiredService<DeepCopier<Response>>().Copy(Response);
    }
}
