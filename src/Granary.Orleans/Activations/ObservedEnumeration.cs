using System.Reflection;
using System.Runtime.CompilerServices;
using Orleans;
using Orleans.Runtime;
using Orleans.Serialization.Invocation;

namespace Granary.Orleans.Activations;

/// <summary>Makes the enumeration of a method's <see cref="IAsyncEnumerable{T}"/> a part of the call that starts it.</summary>
/// <remarks>Orleans runs it across several calls, and returns its exception as the result of a later one, or not at all.</remarks>
internal static class ObservedEnumeration
{
    private const int RequestArgument = 1;

    public static void Intercept(IIncomingGrainCallContext call, UnitOfWork unit)
    {
        if (call.Request.GetInterfaceType() == typeof(IAsyncEnumerableGrainExtension)
            && call.InterfaceMethod.Name == nameof(IAsyncEnumerableGrainExtension.StartEnumeration))
        {
            var type = typeof(Request<>).MakeGenericType(call.InterfaceMethod.GetGenericArguments());
            call.Request.SetArgument(RequestArgument, Activator.CreateInstance(type, call.Request.GetArgument(RequestArgument), unit)!);
        }
    }

    private sealed class Request<T> : AsyncEnumerableRequest<T>
    {
        private readonly IAsyncEnumerableRequest<T> _request;
        private readonly UnitOfWork _unit;

        public Request(IAsyncEnumerableRequest<T> request, UnitOfWork unit) =>
            (_request, _unit, MaxBatchSize) = (request, unit, request.MaxBatchSize);

        public override object GetTarget() => _request.GetTarget()!;

        public override void SetTarget(ITargetHolder holder) => _request.SetTarget(holder);

        public override string GetMethodName() => _request.GetMethodName();

        public override string GetInterfaceName() => _request.GetInterfaceName();

        public override string GetActivityName() => _request.GetActivityName();

        public override Type GetInterfaceType() => _request.GetInterfaceType();

        public override MethodInfo GetMethod() => _request.GetMethod();

        public override CancellationToken GetCancellationToken() => _request.GetCancellationToken();

        public override void Dispose() => _request.Dispose();

        protected override IAsyncEnumerable<T> InvokeInner() => Observe(_request.InvokeImplementation(), _unit.CurrentCall!);

        private async IAsyncEnumerable<T> Observe(
            IAsyncEnumerable<T> source, GrainCall call, [EnumeratorCancellation] CancellationToken cancellationToken = default)
        {
            Exception? failure = new OperationCanceledException($"The caller has left the enumeration of {GetMethodName()}.");
            _unit.Extend(call);
            try
            {
                await using var elements = source.GetAsyncEnumerator(cancellationToken);
                while (await MoveNext(elements))
                {
                    try
                    {
                        yield return elements.Current;
                    }
                    finally
                    {
                        // It continues, or is disposed of, in the flow of a later call.
                        GrainCall.OfFlow = call;
                    }
                }

                failure = null;
            }
            finally
            {
                if (failure is not null)
                {
                    _unit.OnFailed(failure);
                }

                _unit.End(call);
            }

            async ValueTask<bool> MoveNext(IAsyncEnumerator<T> elements)
            {
                try
                {
                    return await elements.MoveNextAsync();
                }
                catch (Exception thrown)
                {
                    failure = thrown;
                    throw;
                }
            }
        }
    }
}
