using Google.Protobuf;
using Granary.Protos;

namespace Granary.Mvcc.Evaluation;

/// <summary>The writes without which an Orleans application could not start, and delete the data that fills its store.</summary>
public static class RestartWrites
{
    // Each kind has less than the more important ones, so that it cannot use up their reserve.
    private const long MembershipBytes = 8 << 20;
    private const long OtherBytes = 4 << 20;
    private const long DeadLetterBytes = 2 << 20;
    private const long LeaseBytes = 1 << 20;

    /// <summary>How much such requests may write to a full store or a full disk; 0 if the request writes anything else.</summary>
    public static long ReserveFor(IMessage? request) => request switch
    {
        PutRequest put => ReserveFor(put.Key.ToStringUtf8()),
        TxnRequest { Batch: { } batch } => ReserveFor(batch.ToTxn()),
        TxnRequest txn => txn.Success.Concat(txn.Failure).Select(ReserveFor).Append(MembershipBytes).Min(),
        RequestOp { RequestPut: { } put } => ReserveFor(put),
        RequestOp { RequestTxn: { } txn } => ReserveFor(txn),
        RequestOp => MembershipBytes,

        // A start that moves the application to another database takes a lock.
        LeaseGrantRequest => LeaseBytes,
        _ => 0,
    };

    // This lists the application's data. All other keys of the providers may use the reserve, so a new kind needs no entry here.
    // A queue drains only if its reader can register in the PubSubStore, and can set failing items aside.
    private static long ReserveFor(string key) => key.Split('/', 8) switch
    {
        ["orleans", _, "membership", ..] => MembershipBytes,
        ["orleans", _, "queues", _, "dead", ..] => DeadLetterBytes,
        ["orleans", _, "queues", _, var folder, ..] when folder.EndsWith(".acks", StringComparison.Ordinal) => DeadLetterBytes,
        ["orleans", _, "queues", _, not "count", ..] => 0,
        ["orleans", _, "due", ..] => 0,
        ["orleans", _, "storage", not "PubSubStore", _, ..] => 0,
        ["orleans", _, "reminders", ..] => 0,
        ["orleans", _, "indexes", _, _, _, "entries", ..] => 0,
        ["orleans", _, _, _, ..] => OtherBytes,
        _ => 0,
    };
}
