using Granary.Mvcc.Errors;
using Granary.Protos;

namespace Granary.Mvcc.Evaluation;

/// <summary>Evaluates puts, both standalone and in txns.</summary>
internal sealed class PutEvaluation(BatchState batch)
{
    /// <summary>Rejects a put whose lease does not exist, or that retains the value or lease of a missing key.</summary>
    /// <param name="request">The put request.</param>
    /// <param name="leaseFirst">Whether the lease error takes precedence if both errors apply.</param>
    /// <exception cref="EtcdException">The request is rejected.</exception>
    public void Check(PutRequest request, bool leaseFirst)
    {
        if (leaseFirst)
        {
            CheckLease(request);
        }

        if ((request.IgnoreValue || request.IgnoreLease) && batch.View.Find(request.Key, batch.View.Revision) is null)
        {
            throw new EtcdException(EtcdError.KeyNotFound);
        }

        if (!leaseFirst)
        {
            CheckLease(request);
        }
    }

    /// <exception cref="EtcdException">The request is rejected.</exception>
    public PutResponse Apply(PutRequest request)
    {
        var previous = batch.View.Find(request.Key, batch.View.Revision);
        if (previous is null && (request.IgnoreValue || request.IgnoreLease))
        {
            // The key existed before the txn, which has deleted it. There is nothing to retain, so the whole txn is rejected.
            throw new EtcdException(EtcdError.KeyNotFound);
        }

        batch.Put(request, previous);
        var response = new PutResponse { Header = batch.Header() };
        if (request.PrevKv && previous is not null)
        {
            response.PrevKv = previous;
        }

        return response;
    }

    private void CheckLease(PutRequest request)
    {
        if (request.Lease != 0 && !batch.HasLease(request.Lease))
        {
            throw new EtcdException(EtcdError.LeaseNotFound);
        }
    }
}
