using Orleans;
using Orleans.Concurrency;
using Orleans.Runtime;
using Orleans.Transactions.Abstractions;

namespace Granary.Orleans.Tests.Transactions;

/// <summary>An account that records the numbers of its transfers.</summary>
public interface IAccountGrain : IGrainWithIntegerKey
{
    [Transaction(TransactionOption.Join)]
    Task Book(int transfer);

    [Transaction(TransactionOption.CreateOrJoin)]
    Task<int[]> Transfers();

    Task<string> SiloName();
}

[Reentrant]
public sealed class AccountGrain([TransactionalState("ledger")] ITransactionalState<AccountGrain.Ledger> ledger, ILocalSiloDetails silo)
    : Grain, IAccountGrain
{
    public Task Book(int transfer) => ledger.PerformUpdate(state => state.Transfers.Add(transfer));

    public Task<int[]> Transfers() => ledger.PerformRead(static state => state.Transfers.ToArray());

    public Task<string> SiloName() => Task.FromResult(silo.Name);

    [GenerateSerializer]
    public sealed class Ledger
    {
        [Id(0)]
        public List<int> Transfers { get; set; } = [];
    }
}
