using System.Diagnostics;
using Google.Protobuf;
using Granary.Api.Services;
using Granary.Hosting.Lifetime;
using Granary.Protos.Admin;
using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Stores;
using Granary.Replication.Raft.Wire;
using Granary.Settings;

namespace Granary.Hosting.NamedStores.Administration;

/// <summary>Turns the requests of the admin API into changes of the catalog.</summary>
internal sealed class StoreAdministration(StoreEnvironment environment) : IStoreAdministration
{
    private static readonly TimeSpan MaxCreateWait = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(50);

    private StoreCatalog Catalog => environment.Catalog;

    private StoreValidation Validation => field ??= ActivatorUtilities.CreateInstance<StoreValidation>(environment.Services);

    public async Task<StoreCreateResponse> Create(
        StoreCreateRequest request, ByteString? rootHash, CancellationToken cancellationToken)
    {
        var id = await new StoreCreation(environment, request, rootHash, Validation).Run(cancellationToken);
        var response = new StoreCreateResponse();
        for (var start = Stopwatch.GetTimestamp(); !request.DryRun; await Task.Delay(PollInterval, cancellationToken))
        {
            var isOverdue = Stopwatch.GetElapsedTime(start) > MaxCreateWait;
            if (isOverdue || Catalog.State.FindStore(id) is not { IsReady: false })
            {
                // Its leadership may be passing to the preferred member.
                response.Store = await StatusOf(id, request.Name, cancellationToken);
                if (isOverdue || response.Store.Leader.Length > 0)
                {
                    break;
                }
            }
        }

        return response;
    }

    public async Task<StoreUploadResponse> Upload(StoreUploadRequest request, CancellationToken cancellationToken)
    {
        // Only the Raft engine has a catalog.
        _ = Catalog;
        await OwnThread.Run(() => StoreUploads.Write(environment, request));
        return new StoreUploadResponse();
    }

    public async Task<StoreListResponse> List(StoreListRequest request, CancellationToken cancellationToken)
    {
        var survey = await ClusterSurvey.Take(Catalog, port: 0, cancellationToken);
        var stores = (request.IncludeDeleted ? survey.State.Stores : survey.State.LiveStores())
            .Where(store => request.Name.Length == 0 || store.Name == request.Name)
            .OrderBy(static store => store.Name, StringComparer.Ordinal).ThenBy(static store => store.PurgeAt);
        return new StoreListResponse
        {
            Stores = { stores.Select(store => StatusOf(store, survey)) },
            Members = { survey.Members() },
            CompactsByRevision = environment.Options.AutoCompactionMode == AutoCompactionMode.Revision,
            ClusterVersion = survey.State.Version,
        };
    }

    public async Task<StoreSetResponse> Set(StoreSetRequest request, CancellationToken cancellationToken)
    {
        var settings = request.Settings ?? new();
        var survey = await ClusterSurvey.Take(Catalog, settings.Port, cancellationToken);
        var changed = (await Catalog.Change(survey.Observed, Edit, cancellationToken)).FindStore(request.Name)!;
        return new StoreSetResponse { Store = await StatusOf(changed.Id, request.Name, cancellationToken) };

        void Edit(CatalogEdit edit)
        {
            var store = edit.Store(request.Name);
            var before = store.Clone();
            StoreRowSettings.Apply(settings, store, environment.Options);
            Validation.Check(edit.State, before, store, hasAuth: !survey.LacksAuth(store));
            if (store.Port != before.Port)
            {
                survey.RequireFree(store.Port);
            }

            if (settings.HasReplicas)
            {
                edit.Resize(store, settings.Replicas);
            }
        }
    }

    public async Task<StoreDeleteResponse> Delete(StoreDeleteRequest request, CancellationToken cancellationToken)
    {
        var purgeAt = (DateTime.UtcNow + environment.Options.Stores.DeletedRetention).Ticks;
        ulong? id = null;
        await Catalog.Change(Edit, cancellationToken);

        // Each member that responds has then closed the store to new clients.
        await Catalog.Survey(port: 0, cancellationToken);
        return new StoreDeleteResponse { PurgeTime = request.Purge ? 0 : ClusterSurvey.UnixSeconds(purgeAt) };

        void Edit(CatalogEdit edit)
        {
            id ??= (request.Purge ? edit.State.Stores : edit.State.LiveStores())
                .Where(store => store.Name == request.Name && (request.Id == 0 || store.Id == request.Id))
                .MaxBy(static store => (!store.IsDeleted(), store.PurgeAt))?.Id ?? throw CatalogErrors.NoStore(request.Name);
            edit.State.FindStore(id.Value)?.PurgeAt = purgeAt;
            edit.Purge(store => request.Purge && store.Id == id);
        }
    }

    public async Task<StoreUndeleteResponse> Undelete(StoreUndeleteRequest request, CancellationToken cancellationToken)
    {
        ulong? id = null;
        await Catalog.Change(Edit, cancellationToken);
        return new StoreUndeleteResponse();

        void Edit(CatalogEdit edit)
        {
            var deleted = edit.State.Stores.Where(store => store.Name == request.Name && store.IsDeleted());
            id ??= deleted.MaxBy(static store => store.PurgeAt)?.Id;
            var store = edit.State.Stores.FirstOrDefault(store => store.Id == id)
                ?? throw CatalogErrors.NotFound($"there is no deleted store {CatalogErrors.Quoted(request.Name)}, or it has been purged");
            edit.State.RequireUnique(store);
            store.PurgeAt = 0;
        }
    }

    public Task<StoreMoveResponse> Move(StoreMoveRequest request, CancellationToken cancellationToken) => Plan(
        edit => edit.Placement.Move(edit.Store(request.Name), edit.Member(request.From), edit.Member(request.To)),
        isDryRun: false,
        cancellationToken);

    public Task<StoreMoveResponse> Drain(StoreDrainRequest request, CancellationToken cancellationToken) => request.Undo
        ? Plan(edit => edit.Member(request.Member).IsDrained = false, isDryRun: false, cancellationToken)
        : Plan(edit => edit.Placement.Drain(edit.Member(request.Member), request.Reduce), isDryRun: false, cancellationToken);

    public Task<StoreMoveResponse> Rebalance(StoreRebalanceRequest request, CancellationToken cancellationToken) =>
        Plan(static edit => edit.Placement.Rebalance(), request.DryRun, cancellationToken);

    public async Task<StoreRecoverResponse> Recover(StoreRecoverRequest request, CancellationToken cancellationToken)
    {
        var survey = await SurveyAllRunningHosts(request.Name, cancellationToken);
        await Catalog.Change(survey.Observed, Edit, cancellationToken);
        return new StoreRecoverResponse();

        void Edit(CatalogEdit edit) => edit.Recover(edit.Store(request.Name), edit.Member(request.Member), request.BumpRevision);
    }

    // A member that is starting or busy must not count as lost.
    private async Task<ClusterSurvey> SurveyAllRunningHosts(string store, CancellationToken cancellationToken)
    {
        for (var start = Stopwatch.GetTimestamp(); ; await Task.Delay(PollInterval, cancellationToken))
        {
            var survey = await ClusterSurvey.Take(Catalog, port: 0, cancellationToken);
            var active = (await Catalog.Read()).Active;
            var silent = survey.State.FindStore(store)?.Voters()
                .FirstOrDefault(replica => active.Contains(replica.Host) && survey.Observed.ReportOf(replica) is null);
            if (silent is null)
            {
                return survey;
            }

            if (Stopwatch.GetElapsedTime(start) > environment.Options.Times.RequestTimeout)
            {
                var member = survey.State.NameOf(silent.Host);
                throw CatalogErrors.Refused($"member {member} is running, but has not reported its replica: try again, or stop it");
            }
        }
    }

    private async Task<StoreStatus> StatusOf(ulong id, string name, CancellationToken cancellationToken)
    {
        var survey = await ClusterSurvey.Take(Catalog, port: 0, cancellationToken);
        var status = StatusOf(survey.State.FindStore(id) ?? throw CatalogErrors.NoStore(name), survey);
        status.Condition.Warnings.Add(survey.OutdatedMembers());
        return status;
    }

    private StoreStatus StatusOf(StoreRow store, ClusterSurvey survey)
    {
        var status = survey.StatusOf(store);
        status.Condition?.Warnings.Add(Validation.WarningsOf(store, survey.LacksAuth(store)));
        return status;
    }

    private async Task<StoreMoveResponse> Plan(Action<CatalogEdit> plan, bool isDryRun, CancellationToken cancellationToken)
    {
        var survey = await ClusterSurvey.Take(Catalog, port: 0, cancellationToken);
        IReadOnlyList<ReplicaMove> moves = [];
        if (isDryRun)
        {
            var current = await Catalog.Read();
            Edit(new CatalogEdit(current.Cluster.Clone(), survey.Observed));
        }
        else
        {
            await Catalog.Change(survey.Observed, Edit, cancellationToken);
        }

        return new StoreMoveResponse
        {
            Moves = { moves.Select(move => new PlannedMove { Store = move.Store, From = NameOf(move.From), To = NameOf(move.To) }) },
        };

        void Edit(CatalogEdit edit)
        {
            plan(edit);

            // After an unknown outcome, the plan may find its own moves.
            moves = edit.Placement.Moves.Count > 0 ? edit.Placement.Moves : moves;
        }

        string NameOf(ulong member) => Catalog.State.NameOf(member);
    }
}
