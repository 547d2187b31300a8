using System.Diagnostics;
using Granary.Mvcc.Evaluation;
using Granary.Storage.Binary;
using Granary.Storage.Replicas.Feed;
using Granary.Storage.Replicas.Records;
using Granary.Storage.Replicas.Versions;
using Granary.Storage.Replicas.Views;

namespace Granary.Storage.Replicas.Applying;

/// <summary>Turns log records into staged changes, and collects their commits for the feed. Only the applying thread uses it.</summary>
internal sealed class RecordApplier(StagedState staged, VersionWriter versions, DeletionCleanup cleanup, PublishedViews views)
{
    private readonly ByteWriter _value = new();

    /// <summary>The commits that were applied since the last <see cref="PublishCommits"/>.</summary>
    public List<AppliedCommit> Commits { get; } = [];

    /// <summary>The index of the last grant or revocation. It must be published before a lease checkpoint is applied.</summary>
    public long LastLeaseChange { get; private set; }

    /// <summary>The unpublished grants, less the revocations. The replica resets it when it has published them.</summary>
    public long AddedLeases { get; set; }

    /// <exception cref="InvalidOperationException">The record does not follow from the state. The staged state is then torn.</exception>
    public void Apply(long index, LogRecord record)
    {
        staged.BeginChange();
        staged.State = staged.State with { AppliedIndex = index };
        switch (record)
        {
            case CommitsRecord commits:
                ApplyCommits(commits);
                break;
            case CompactionRecord compaction:
                staged.State = staged.State with { CompactedRevision = compaction.Revision };
                break;
            case RevisionBumpRecord bump:
                var bumped = Math.Max(staged.State.Revision, bump.Revision);
                staged.State = staged.State with { Revision = bumped, CompactedRevision = bumped };
                break;
            case TermRecord term:
                staged.State = staged.State with
                {
                    Term = term.Term,
                    LeaderId = term.LeaderId,
                    ClusterId = term.ClusterId,
                    MemberId = term.MemberId,

                    // A later term repeats the current map, but without its automatic boundaries marked.
                    Ranges = staged.State.Ranges ?? term.Ranges,
                };
                staged.RangesChanged = true;
                break;
            case RangeChangeRecord ranges:
                staged.State = staged.State.WithFormat(StoreFormat.Extended) with { Ranges = staged.State.Ranges!.With(ranges.Change) };
                staged.RangesChanged = true;
                break;
            case LimitRecord limit:
                staged.State = staged.State.WithFormat(StoreFormat.Extended) with { Limits = staged.State.Limits.With(limit.Limit) };
                StoredLimits.Put(staged.Batch, staged.State.Limits);
                break;
            case LeaseCheckpointRecord checkpoint:
                ApplyCheckpoint(checkpoint);
                break;
            case PeerUrlsRecord peers:
                staged.State = staged.State with { PeerUrls = peers.Urls };
                staged.MembersChanged = true;
                break;
            case AlarmRecord alarm:
                staged.State = staged.State with { Alarms = alarm.ApplyTo(staged.State.Alarms) };
                staged.MembersChanged = true;
                break;
            case AuthRecord auth:
                staged.State = staged.State with { Auth = staged.State.Auth.With(auth.Change) };
                AuthRecords.Put(staged.Batch, auth.Change, staged.State.Auth.EnabledAt);
                break;
        }

        staged.EndChange();
    }

    /// <summary>Adds the collected commits to the feed. They must be visible already, because a subscriber may read the state at their revisions.</summary>
    public void PublishCommits(CommitFeed feed, ActivityContext span)
    {
        if (Commits.Count == 0)
        {
            return;
        }

        feed.Spans.Assign(Commits, span);
        feed.Publish(Commits);
        Commits.Clear();
    }

    private void ApplyCommits(CommitsRecord record)
    {
        var revision = staged.State.Revision;
        if (record.FirstRevision != revision + 1)
        {
            throw new InvalidOperationException($"Revision {record.FirstRevision} does not directly follow revision {revision}.");
        }

        foreach (var commit in record.Commits)
        {
            revision++;
            Commits.Add(new AppliedCommit(revision, ApplyCommit(commit, revision), default));
        }

        foreach (var change in record.LeaseChanges)
        {
            new StoredLease(change.Id, change.TtlSeconds).Write(staged.Batch, _value);
            LastLeaseChange = staged.State.AppliedIndex;
            AddedLeases += change.TtlSeconds == 0 ? -1 : 1;
        }

        staged.State = staged.State with { Revision = revision };
    }

    /// <summary>Returns the commit's effects with the versions that they superseded, which a decoded record lacks and watchers need.</summary>
    private IReadOnlyList<Effect> ApplyCommit(IReadOnlyList<Effect> commit, long revision)
    {
        var sub = 0;
        Effect[]? completed = null;
        for (var i = 0; i < commit.Count; i++)
        {
            var effect = commit[i];
            if (effect.Bulk is { } bulk)
            {
                cleanup.Add(bulk, revision, sub);
            }
            else
            {
                if (effect.PreviousModRevision == 0 && cleanup.Count > 0)
                {
                    cleanup.BeforeCreate(effect.KeyValue.Key, revision);
                }

                var previous = versions.Write(effect, revision, sub);
                if (!ReferenceEquals(previous, effect.Previous))
                {
                    completed ??= [.. commit];
                    completed[i] = effect with { Previous = previous };
                }
            }

            sub += effect.Count;
        }

        return completed ?? commit;
    }

    private void ApplyCheckpoint(LeaseCheckpointRecord record)
    {
        staged.State = staged.State.WithFormat(StoreFormat.LeaseCheckpoints);
        using var view = views.Acquire();
        foreach (var (id, remainingSeconds) in record.Leases)
        {
            new StoredLease(id, view.GrantedTtlSeconds(id), remainingSeconds).Write(staged.Batch, _value);
        }
    }
}
