using System.Reflection;
using Granary.Client;
using Granary.Orleans.Expiry;
using Granary.Orleans.Grains;
using Granary.Orleans.Indexes;
using Granary.Orleans.Storage;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans;
using Orleans.Configuration;
using Orleans.Runtime;

namespace Granary.Orleans.Corrections;

/// <summary>Responds to the console's requests whether a value can be a grain's state.</summary>
/// <remarks>It changes no state. The console writes that itself, so its user's permissions apply.</remarks>
internal sealed partial class StateChecks(
    IGranaryClient client, IOptions<ClusterOptions> cluster, StoredStates states, GrainModels models, IEnumerable<StateIndex> indexes,
    IServiceProvider services, ILogger<StateChecks> logger) : SiloWorker
{
    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(3);

    private readonly string _prefix = OrleansKeys.Checks(cluster.Value.ServiceId);

    private string Requests => $"{_prefix}requests/";

    public override void Participate(ISiloLifecycle lifecycle) => StartStep.RespondToStateChecks.Run(lifecycle, Start, End);

    [LoggerMessage(1, LogLevel.Debug, "Cannot respond to the checks below {Prefix}; retrying: {Reason}")]
    private static partial void LogFailed(ILogger logger, string prefix, string reason);

    private Task Start(CancellationToken cancellationToken)
    {
        var loop = new WorkerLoop(failure => LogFailed(logger, _prefix, failure.Message)) { Retries = new(RetryInterval, RetryInterval) };
        return Begin(stopping => loop.Run(FollowRequests, stopping));
    }

    private async Task FollowRequests(CancellationToken stopping)
    {
        await foreach (var requests in client.FollowAsync(KeyRange.Prefix(Requests), stopping))
        {
            await Task.WhenAll(requests.Pairs.Values.Select(request => Respond(request, stopping)));
        }
    }

    // A silo that does not know the state's type leaves the request to the others. The first response counts.
    private async Task Respond(KeyValue request, CancellationToken cancellationToken)
    {
        if (request.Key.ToString()[Requests.Length..].Split('/', 2) is not [var id, var path])
        {
            return;
        }

        Bytes key = OrleansKeys.Storage(cluster.Value.ServiceId) + path;
        if (states.Parse(key) is not { } address || models.StateOf(address.Grain, address.Storage.Name, address.StateName) is not { } state)
        {
            return;
        }

        var response = $"{_prefix}responses/{id}";
        var value = request.Value.IsEmpty ? await JoinChunks(id, cancellationToken) : request.Value;
        var objection = await ObjectionTo(value, key, address.Storage, state.Type, cancellationToken);
        await client.Txn().If(When.Exists(request.Key), When.IsMissing(response))
            .Then(Op.Put(response, objection, new PutOptions { LeaseId = request.LeaseId }))
            .CommitAsync(cancellationToken);
    }

    // The console writes them before its request.
    private async Task<Bytes> JoinChunks(string id, CancellationToken cancellationToken)
    {
        var chunks = await client.ReadCurrent(KeyRange.Prefix($"{_prefix}chunks/{id}/"), cancellationToken).ToListAsync(cancellationToken);
        return chunks.SelectMany(static chunk => chunk.Value.ToArray()).ToArray();
    }

    // A state with a damaged reference or without its chunks can still be replaced.
    private static async Task<Bytes> ReadStored(GranaryGrainStorage storage, Bytes key, CancellationToken cancellationToken)
    {
        try
        {
            return (await storage.Read(key, cancellationToken))?.Value ?? default;
        }
        catch (Exception failure) when (failure is InvalidOperationException or FormatException)
        {
            return default;
        }
    }

    // Empty if there is none.
    private async Task<string> ObjectionTo(
        Bytes entered, Bytes key, GranaryGrainStorage storage, Type type, CancellationToken cancellationToken)
    {
        var stored = await ReadStored(storage, key, cancellationToken);
        List<(StateIndex Index, string Value)> unique = [];
        try
        {
            if (Call(nameof(GranaryGrainStorage.Deserialize), entered) is not { } state)
            {
                return "The grain would get null as its state. Clear the state instead.";
            }

            var asRead = (ReadOnlyMemory<byte>)Call(nameof(GranaryGrainStorage.Serialize), state)!;
            var options = services.GetRequiredService<IOptionsMonitor<GranaryGrainStorageOptions>>().Get(storage.Name);
            if (IgnoredMembers.Objection(options.GrainStorageSerializer, type, entered, asRead, stored) is { } ignored)
            {
                return ignored;
            }

            if (services.GetRequiredService<ExpiredStates>().HasExpired(type, state))
            {
                return "This state's time of expiry has passed, so it would be cleared. Enter a later time, or clear the state.";
            }

            foreach (var index in indexes.Where(index => index.MayCover(type)))
            {
                unique.AddRange(index.ValuesOf(state).Keys.Where(index.IsExclusive).Select(value => (index, value)));
            }
        }
        catch (Exception exception) when (exception is not OutOfMemoryException)
        {
            // Further sentences have advice for the class's author, or a position in another text.
            var cause = exception.Message.Split([". ", "\r", "\n"], StringSplitOptions.None)[0].TrimEnd('.');
            return $"The application cannot use this value as {type.Name}: {cause}. Correct the value.";
        }

        // The holder is not named, because the console's user may lack the permission to read it.
        foreach (var (index, value) in unique)
        {
            if (await services.GetRequiredService<ExpiredStates>().FindLiveHolder(index, value, key, cancellationToken) is not null)
            {
                return $"The unique {index} has this value already. Search the index for the other state, and change one of them.";
            }
        }

        return "";

        object? Call(string method, object argument) => typeof(GranaryGrainStorage).GetMethod(method)!.MakeGenericMethod(type)
            .Invoke(storage, BindingFlags.DoNotWrapExceptions, binder: null, [argument], culture: null);
    }
}
