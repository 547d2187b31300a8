namespace Granary.TestBank.Loans;

/// <summary>Saves loans, and finds them through compound indexes. A query responds with the keys of their grains.</summary>
internal static class LoanApi
{
    // A selector's code identifies its index, so a change here rebuilds the indexes of the fixtures.
    public static void AddIndexes(ISiloBuilder silo)
    {
        silo.AddGranaryIndex<Loan>("signed", static loan => (loan.Branch, loan.Status, loan.SignedAt));
        silo.AddGranaryIndex<Loan>("number", static loan => (loan.Branch, loan.Number), unique: true, ignoreCase: true);
        silo.AddGranaryIndex<Loan>("balance", static loan => (loan.Status, loan.Balance));
    }

    public static void Map(WebApplication app)
    {
        app.MapPost("/save-loan/{key}/{branch}/{status}/{year}/{balance}/{number?}", Save);
        app.MapPost("/loans/newest/{branch}/{status}", Newest);
        app.MapPost("/loans/since/{branch}/{status}/{year}", Since);
        app.MapPost("/loans/branch/{prefix}", OfBranches);
        app.MapPost("/loans/number/{branch}/{number}", WithNumber);
        app.MapPost("/loans/balance/{status}/{from}/{before}", WithBalance);
    }

    private static Task Save(string key, string branch, LoanStatus status, int year, decimal balance, int? number, IGrainFactory grains) =>
        grains.GetGrain<ILoanGrain>(key).Save(new Loan(branch, number, status, BankClock.StartOf(year), balance));

    private static Task<string> Newest(string branch, LoanStatus status, GrainStates states) =>
        Keys(states.Find<Loan>("signed", (branch, status)).Descending());

    private static Task<string> Since(string branch, LoanStatus status, int year, GrainStates states) =>
        Keys(states.FindInRange<Loan>("signed", from: (branch, status, BankClock.StartOf(year))));

    private static Task<string> OfBranches(string prefix, GrainStates states) =>
        Keys(states.FindByPrefix<Loan>("signed", ValueTuple.Create(prefix)));

    private static Task<string> WithNumber(string branch, int number, GrainStates states) =>
        Keys(states.Find<Loan>("number", (branch, number)));

    private static Task<string> WithBalance(LoanStatus status, decimal from, decimal before, GrainStates states) =>
        Keys(states.FindInRange<Loan>("balance", (status, from), (status, before)));

    private static async Task<string> Keys(StateQuery<Loan> query)
    {
        var found = await query.ToListAsync();
        return string.Join(' ', found.Select(static loan => loan.GrainId.Key));
    }
}
