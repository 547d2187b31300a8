using Google.Protobuf;
using Granary.Model;
using Granary.Mvcc.Evaluation;
using Granary.Protos;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Records;
using Granary.Storage.Stores.Memory;
using Granary.Streams.Reading;
using Granary.Streams.Registry;
using Microsoft.Extensions.Logging.Abstractions;

namespace Granary.Streams.Tests.Support;

/// <summary>Replicas that apply the same writes. Their feeds are small, so that late readers need the stored events.</summary>
internal sealed class TestStore : KeyWriter, IStreamStore, IDisposable
{
    private readonly Lock _gate = new();
    private readonly AppliedLog[] _logs;

    public TestStore(int replicas, int feedBytes = 64 << 10)
    {
        Replicas = [.. Enumerable.Range(0, replicas).Select(_ => new Replica(new MemoryStore(), feedBytes))];
        _logs = Array.ConvertAll(Replicas, static replica => new AppliedLog(replica));
    }

    public Replica[] Replicas { get; }

    public ReplicaSource Source => new(Replicas[0], new CommitFanOut(Replicas[0], NullLogger<CommitFanOut>.Instance));

    public bool HasLeader => true;

    /// <summary>A silo that fails the probes of the others.</summary>
    public SiloAddress? Unresponsive { get; set; }

    public Task<bool> Responds(SiloAddress silo, TimeSpan timeout, CancellationToken cancellationToken) =>
        Task.FromResult(!silo.Equals(Unresponsive));

    public Task<TxnResponse> Txn(TxnRequest request, CancellationToken cancellationToken) => Task.FromResult(Execute(request));

    public override long Compact(long revision)
    {
        lock (_gate)
        {
            Array.ForEach(_logs, log => log.Apply(new CompactionRecord(revision)));
            return revision;
        }
    }

    public void Dispose() => Array.ForEach(Replicas, static replica => replica.Dispose());

    public override TxnResponse Execute(TxnRequest request)
    {
        lock (_gate)
        {
            TxnResponse? response = null;
            foreach (var (replica, log) in Replicas.Zip(_logs))
            {
                using var view = replica.View();
                var evaluation = new BatchEvaluation(view);
                response = evaluation.Txn(request.Clone(), CancellationToken.None);
                log.Apply(evaluation);
            }

            return TxnResponse.Parser.ParseFrom(response.ToByteArray());
        }
    }
}
