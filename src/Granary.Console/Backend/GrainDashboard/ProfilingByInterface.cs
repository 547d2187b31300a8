using System.Reflection;
using Orleans.Runtime;
using Orleans.Serialization.Invocation;

namespace Granary.WebConsole.GrainDashboard;

/// <summary>
/// Adapts the dashboard's profiler to the native server. The profiler looks up the method of the grain's class, which cannot be found there
/// if the interface has generic methods. It gets the interface's method instead, which has the same name.
/// </summary>
/// <param name="profiler">The dashboard's filter.</param>
internal sealed class ProfilingByInterface(IIncomingGrainCallFilter profiler) : IIncomingGrainCallFilter
{
    public Task Invoke(IIncomingGrainCallContext context) => profiler.Invoke(new Call(context));

    private sealed class Call(IIncomingGrainCallContext call) : IIncomingGrainCallContext
    {
        public MethodInfo ImplementationMethod => call.InterfaceMethod;

        public MethodInfo InterfaceMethod => call.InterfaceMethod;

        public IGrainContext TargetContext => call.TargetContext;

        public IInvokable Request => call.Request;

        public object Grain => call.Grain;

        public GrainId? SourceId => call.SourceId;

        public GrainId TargetId => call.TargetId;

        public GrainInterfaceType InterfaceType => call.InterfaceType;

        public string InterfaceName => call.InterfaceName;

        public string MethodName => call.MethodName;

        public object? Result { get => call.Result; set => call.Result = value; }

        public Response? Response { get => call.Response; set => call.Response = value; }

        public Task Invoke() => call.Invoke();
    }
}
