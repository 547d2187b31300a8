namespace Granary.TestBank.Loans;

internal interface ILoanGrain : IGrainWithStringKey
{
    Task Save(Loan loan);
}

internal sealed class LoanGrain : Grain<Loan>, ILoanGrain
{
    public async Task Save(Loan loan)
    {
        State = loan;
        try
        {
            await WriteStateAsync();
        }
        catch (UniqueIndexException)
        {
            await ReadStateAsync();
            throw;
        }
    }
}

[GenerateSerializer]
internal sealed record Loan(string Branch, int? Number, LoanStatus Status, DateTimeOffset SignedAt, decimal Balance);

internal enum LoanStatus
{
    Open,
    Repaid,
}
