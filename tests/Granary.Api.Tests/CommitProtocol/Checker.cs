using Google.Protobuf;
using Google.Protobuf.WellKnownTypes;
using Granary.Model;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Evaluation;
using Granary.Protos;
using Granary.Storage.Replicas.Records;

namespace Granary.Api.Tests.CommitProtocol;

/// <summary>Applies the committed writes to the reference model, and compares every outcome and every replica with it.</summary>
internal sealed class Checker(Scheduler scheduler, TimeSpan timeout, Coverage coverage)
{
    // The time that a call may need after the last fault: one check of the write, one of its fence, and one to spare.
    private readonly TimeSpan _recoveryTime = timeout * 3 / 20;

    private readonly ModelStore _model = new();
    private readonly Dictionary<(ulong Process, long Sequence), ClientCall> _attempts = [];

    // The request that created each revision from 2 on.
    private readonly List<IMessage> _requests = [];

    // The model is never compacted: a txn is evaluated before it is sequenced, and a compaction in between does not fail it.
    private long _compactedRevision = -1;

    public void OnAttempt(ClientCall call, WriteOrigin origin)
    {
        _attempts.Add((origin.Process, origin.Sequence), call);
        call.Term = origin.Term;
        call.IsHidden = false;
    }

    public void OnCommitted(long index, LogRecord record)
    {
        if (record is not OriginsRecord logged)
        {
            if (record is not TermRecord)
            {
                scheduler.Fail($"Record {index} names no origin.");
            }

            return;
        }

        foreach (var origin in logged.Origins)
        {
            OnCommitted(index, origin);
        }

        if (logged.Content is CommitsRecord commits && commits.FirstRevision + commits.Commits.Count - 1 != _model.Revision)
        {
            scheduler.Fail($"Record {index} does not end at the model's revision {_model.Revision}.");
        }
    }

    public void OnResponse(ClientCall call, IMessage response)
    {
        coverage.Count(Situation.AcknowledgedWrite);
        var isCorrect = (response, call.Effect) switch
        {
            (CompactionResponse compaction, var effect) => compaction.Header.Revision >= effect?.Revision,
            (Int64Value index, var effect) => index.Value >= effect?.Index,
            (_, { } effect) => response.Equals(effect.Response),
            _ => IsPossibleWithoutEffect(call, response),
        };
        if (!isCorrect)
        {
            scheduler.Fail($"Call {call.Id} has the response {response}, but its effect is: {call.Effect?.ToString() ?? "none"}.");
        }
    }

    public void OnError(ClientCall call, EtcdException exception)
    {
        call.IsUnknown = exception.OutcomeUnknown;
        if (!call.IsUnknown && call.Effect is not null)
        {
            scheduler.Fail($"Call {call.Id} was rejected, but has taken effect.");
        }
        else if (ReasonFor(call, exception.Error) is { } reason)
        {
            coverage.Count(reason);
        }
        else
        {
            scheduler.Fail($"Call {call.Id} has no reason to fail with '{exception.Message}'.");
        }
    }

    /// <summary>Checks a member after it has applied the whole log, and all calls have ended.</summary>
    public void CheckAtRest(SimulatedMember member)
    {
        if (member.Replica.OpenViewCount != 1)
        {
            scheduler.Fail($"Member {member.Id} has leaked a view.");
        }

        using var view = member.Replica.View();
        var keyValues = Workload.Keys.Select(key => view.Find(key, view.Revision)).OfType<KeyValue>();
        if (view.Revision != _model.Revision || view.CompactedRevision != _compactedRevision
            || !keyValues.SequenceEqual(_model.PairsAt(_model.Revision)))
        {
            scheduler.Fail($"The replica of member {member.Id} differs from the model.");
        }
    }

    private void OnCommitted(long index, LoggedOrigin origin)
    {
        var call = _attempts[(origin.Process, origin.Sequence)];
        scheduler.Trace?.Add($"index {index} commits call {call.Id} with origin {call.Member.Id}/{origin.Sequence}");
        if (call.Effect is not null)
        {
            scheduler.Fail($"Call {call.Id} takes effect twice.");
        }
        else if (call.HasEnded && !call.IsUnknown)
        {
            scheduler.Fail($"Call {call.Id} takes effect after it has ended without one.");
        }

        IMessage? response = null;
        if (call.Request is not (CompactionRequest or AlarmMember))
        {
            response = _model.Write(call.Request);
            _requests.Add(call.Request);
        }

        call.Effect = new CommittedWrite(index, _model.Revision, _compactedRevision, response);
        if (call.Request is CompactionRequest compaction)
        {
            _compactedRevision = compaction.Revision;
        }
    }

    // The reasons for an unknown outcome are those of docs/concepts/guarantees.md.
    private Situation? ReasonFor(ClientCall call, EtcdError error)
    {
        if (error == EtcdError.Timeout)
        {
            if (call.IsUnknown && call.IsHidden)
            {
                return Situation.UnknownAfterSnapshot;
            }

            if (call.ReadRevision > 0 && call.ReadRevision < call.Effect?.CompactedRevision)
            {
                return Situation.UnknownAfterCompaction;
            }

            var faultsEnd = scheduler.HealedAt ?? scheduler.Now;
            var deadline = call.StartedAt + timeout;
            return scheduler.Now >= deadline && faultsEnd + _recoveryTime >= deadline ? Situation.Timeout : null;
        }

        bool isJustified;
        if (error != EtcdError.Compacted)
        {
            isJustified = IsPossibleWithoutEffect(call, error);
        }
        else if (call.Request is CompactionRequest compaction)
        {
            isJustified = compaction.Revision <= _compactedRevision;
        }
        else
        {
            isJustified = call.ReadRevision > 0 && call.ReadRevision < _compactedRevision;
        }

        return isJustified ? Situation.RejectedWrite : null;
    }

    // Whether the request has this response or error, and changes nothing, at a revision that was current during the call.
    private bool IsPossibleWithoutEffect(ClientCall call, object outcome)
    {
        if (call.Request is CompactionRequest or AlarmMember)
        {
            return false;
        }

        for (var revision = call.StartRevision; revision <= _model.Revision; revision++)
        {
            var model = new ModelStore();
            foreach (var request in _requests.Take((int)revision - 1))
            {
                model.Write(request);
            }

            if (outcome.Equals(OutcomeIn(model, call.Request)) && model.Revision == revision)
            {
                return true;
            }
        }

        return false;
    }

    private static object OutcomeIn(ModelStore model, IMessage request)
    {
        try
        {
            return model.Write(request);
        }
        catch (EtcdException exception)
        {
            return exception.Error;
        }
    }
}
