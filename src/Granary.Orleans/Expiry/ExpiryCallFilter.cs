using System.Collections.Concurrent;
using Granary.Orleans.Storage;
using Orleans;
using Orleans.Core;
using Orleans.Runtime;

namespace Granary.Orleans.Expiry;

/// <summary>Reads an expired state again before a call can see it. The timer can be late, and a migrated activation has none.</summary>
internal sealed class ExpiryCallFilter(ExpiryExtension expiry, DeclaredStates declared) : IIncomingGrainCallFilter
{
    private readonly ConcurrentDictionary<GrainType, bool> _hasExpiringState = new();
    private readonly ConcurrentDictionary<Type, Probe> _probes = new();

    public Task Invoke(IIncomingGrainCallContext context)
    {
        var grain = context.TargetContext;
        if (grain is ISystemTarget || grain.GrainInstance is not { } instance || !HasExpiringState(grain.GrainId))
        {
            return context.Invoke();
        }

        var states = StateFields.Of(instance);
        var expired = Array.FindAll(states, state => _probes.GetOrAdd(state.GetType(), Probe.Of).HasExpired(state, expiry));
        return expired is [] ? context.Invoke() : InvokeWithout(expired, context);
    }

    private static async Task InvokeWithout(IStorage[] expired, IIncomingGrainCallContext context)
    {
        context.TargetContext.Deactivate(ExpiryTimer.Reason);
        await Task.WhenAll(expired.Select(static state => state.ReadStateAsync()));
        await context.Invoke();
    }

    private bool HasExpiringState(GrainId grain) => _hasExpiringState.TryGetValue(grain.Type, out var has)
        ? has
        : _hasExpiringState[grain.Type] = Array.Exists(declared.Of(grain), state => expiry.MayCover(state.Type));

    private class Probe
    {
        public static Probe Of(Type storage) =>
            Array.Find(storage.GetInterfaces(), static one => one.IsGenericType && one.GetGenericTypeDefinition() == typeof(IStorage<>))
                is { } typed
                ? (Probe)Activator.CreateInstance(typeof(Probe<>).MakeGenericType(typed.GenericTypeArguments))!
                : new Probe();

        public virtual bool HasExpired(IStorage storage, ExpiryExtension expiry) => false;
    }

    private sealed class Probe<T> : Probe
    {
        public override bool HasExpired(IStorage storage, ExpiryExtension expiry) =>
            storage.Etag is not null && expiry.HasExpired(((IStorage<T>)storage).State);
    }
}
