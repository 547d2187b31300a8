using Google.Protobuf;
using Granary.Client;
using Granary.Client.Connections;
using Granary.Protos;
using Granary.Server.Commands;
using Grpc.Core;

namespace Granary.Server.Backups;

/// <summary>Writes a recovery's changes in txns. A key is written only if it is unchanged since it was compared, so no concurrent write is lost.</summary>
internal sealed class GuardedWriter(RemoteServer server)
{
    private const int MaxOps = 100;
    private const int MaxBytes = 512 << 10;

    private readonly List<RecoveryChange> _pending = [];
    private long _bytes;
    private bool _mayNotify = true;

    /// <summary>The number of keys that were left alone, because they had changed or their lease had just expired.</summary>
    public long Conflicts { get; private set; }

    public bool HasSent { get; private set; }

    public async Task Add(RecoveryChange change, CancellationToken cancellationToken)
    {
        if (change.Action is RecoveryAction.Skip or RecoveryAction.Keep)
        {
            return;
        }

        // A state with chunks has a txn of its own.
        if (change.Chunks is { } chunks)
        {
            HasSent = true;
            await chunks.WriteChunks(cancellationToken);
            await Write([change], cancellationToken);
            return;
        }

        _pending.Add(change);
        _bytes += change.Key.Length + (change.Past?.Value.Length ?? 0);
        if (_pending.Count >= MaxOps || _bytes >= MaxBytes)
        {
            await Flush(cancellationToken);
        }
    }

    public async Task Flush(CancellationToken cancellationToken)
    {
        await Write([.. _pending], cancellationToken);
        _pending.Clear();
        _bytes = 0;
    }

    private static RequestOp OperationOf(RecoveryChange change) => change.Past is { } past
        ? new RequestOp { RequestPut = new PutRequest { Key = change.Key, Value = past.Value, Lease = past.Lease } }
        : new RequestOp { RequestDeleteRange = new DeleteRangeRequest { Key = change.Key } };

    // The silos deactivate the grains that a notice names.
    private static IEnumerable<RequestOp> Notices(RecoveryChange[] changes) =>
        from state in changes.Select(static change => change.State).OfType<GrainStateKey>()
        group state.GrainId by state.Notice into grains
        let value = ByteString.CopyFromUtf8(RecoveryNotice.ValueOf(grains))
        select new RequestOp { RequestPut = new PutRequest { Key = grains.Key, Value = value } };

    // Halving a failed txn isolates the conflicting keys, and also adapts to a server with lower limits.
    private async Task Write(RecoveryChange[] changes, CancellationToken cancellationToken)
    {
        if (changes.Length == 0 || await TryWrite(changes, cancellationToken))
        {
            return;
        }

        if (changes.Length == 1)
        {
            Conflicts++;
            await (changes[0].Chunks?.RemoveUnused(cancellationToken) ?? Task.CompletedTask);
            return;
        }

        await Write(changes[..(changes.Length / 2)], cancellationToken);
        await Write(changes[(changes.Length / 2)..], cancellationToken);
    }

    private async Task<bool> TryWrite(RecoveryChange[] changes, CancellationToken cancellationToken)
    {
        RequestOp[] notices = _mayNotify ? [.. Notices(changes)] : [];
        var txn = new TxnRequest
        {
            Compare = { changes.Select(static change => new Compare { Key = change.Key, Target = Compare.Types.CompareTarget.Mod, ModRevision = change.ModRevision }) },
            Success = { changes.Select(OperationOf), changes[0].Chunks?.Operations ?? [], notices },
        };
        try
        {
            HasSent = true;
            return (await server.Calls.Invoke(UnaryMethods.Txn, txn, cancellationToken)).Succeeded;
        }
        catch (GranaryException denied) when (denied.StatusCode == StatusCode.PermissionDenied && notices is [var notice, ..])
        {
            // The user may be limited to the recovered keys.
            _mayNotify = false;
            var isWritten = await TryWrite(changes, cancellationToken);
            var key = Reports.Name(notice.RequestPut.Key.ToStringUtf8());
            Reports.Warn([$"this user cannot write {key}, so restart the silos, and drop their indexes to have them rebuilt"]);
            return isWritten;
        }
        catch (GranaryException exception) when (exception.Reason == FailureReason.LeaseNotFound
            || (changes.Length > 1 && exception.Reason is FailureReason.TooManyOperations or FailureReason.RequestTooLarge))
        {
            return false;
        }
    }
}
