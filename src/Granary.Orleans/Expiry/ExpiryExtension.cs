using System.Collections.Concurrent;
using Granary.Orleans.Batching;
using Granary.Orleans.Due;
using Granary.Orleans.Storage;
using Microsoft.Extensions.DependencyInjection;
using Orleans;
using Orleans.Runtime;
using Orleans.Storage;

namespace Granary.Orleans.Expiry;

/// <summary>Clears a state that is read after its time, and ends an activation at the time of its stored state.</summary>
/// <remarks>The clear has the ETag of that read, so it fails if a write has moved the time.</remarks>
internal sealed class ExpiryExtension(IEnumerable<StateExpiry> declared, IServiceProvider services) : IStateExtension
{
    private readonly ConcurrentDictionary<Type, StateExpiry[]> _ofType = new();
    private readonly TimeProvider _time = DueReaders.ClockOf(services);

    private IGrainContextAccessor Contexts => field ??= services.GetRequiredService<IGrainContextAccessor>();

    public static void AddTo(IServiceCollection services, StateExpiry expiry)
    {
        if (!services.Any(static service => service.ServiceType == typeof(StateExpiry)))
        {
            services.AddSingleton<ExpiryExtension>().AddScoped<ExpiryTimer>().AddSingleton<IIncomingGrainCallFilter, ExpiryCallFilter>();
            services.AddSingleton<IStateExtension>(static host => host.GetRequiredService<ExpiryExtension>());
        }

        services.AddSingleton(expiry);
        DueReaders.Add(services, host => ActivatorUtilities.CreateInstance<ExpiringStates>(host, expiry));
    }

    public bool MayCover(Type stored) => ExpiriesOf(stored).Length > 0;

    public bool HasExpired<T>(T state) => TimeOf(state) <= _time.GetUtcNow();

    public IFurtherOperations? Begin<T>(StateChange<T> change) => MayCover(typeof(T)) && TimerOf(change) is { } timer
        ? new Rescheduling(timer, change.StateName, change.Kind == ChangeKind.Clear ? null : TimeOf(change.State.State))
        : null;

    public Task OnRead<T>(StateChange<T> read) => MayCover(typeof(T)) ? ClearIfExpired(read) : Task.CompletedTask;

    private async Task ClearIfExpired<T>(StateChange<T> read)
    {
        var state = read.State;
        while (state.RecordExists && HasExpired(state.State))
        {
            try
            {
                // Outside the grain's turn, so that none of its staged items go with this. The registered provider may be that of a move.
                var registered = services.GetRequiredKeyedService<IGrainStorage>(read.Storage.Name);
                await Task.Run(() => registered.ClearStateAsync(read.StateName, read.Grain, state));
            }
            catch (InconsistentStateException)
            {
                await read.Storage.ReadStored(read.StateName, read.Grain, state, CancellationToken.None);
            }
        }

        TimerOf(read)?.Set(read.StateName, state.RecordExists ? TimeOf(state.State) : null);
    }

    private StateExpiry[] ExpiriesOf(Type stored) =>
        _ofType.GetOrAdd(stored, static (stored, all) => [.. all.Where(expiry => expiry.Index.MayCover(stored))], declared);

    private DateTimeOffset? TimeOf<T>(T state) => ExpiriesOf(typeof(T)).Min(expiry => expiry.TimeOf(state));

    private ExpiryTimer? TimerOf<T>(StateChange<T> change) => Contexts.GrainContext is var caller && caller.GrainId == change.Grain
        ? caller.ActivationServices.GetRequiredService<ExpiryTimer>()
        : null;

    private sealed class Rescheduling(ExpiryTimer timer, string stateName, DateTimeOffset? time) : IFurtherOperations
    {
        public bool MustHappenOnce => false;

        public Task<StoreWrite> Prepare(CancellationToken cancellationToken) => Task.FromResult(new StoreWrite(stateName, ValueBytes: 0));

        public Task<bool> ResolveConflict(CancellationToken cancellationToken) => Task.FromResult(false);

        public void OnStored(string? etag) => timer.Set(stateName, time);
    }
}
