#if REFACTORED
using System.Collections.Immutable;

namespace Granary.TestLibrary.Lending;

internal sealed record Account
{
    [Id(0)]
    public long Balance { get; init; }

    public ImmutableList<Borrowing> Loans { get; init; } = [];

    public HashSet<string> Topics { get; init; } = [];

    public Standing Standing { get; init; }

    public string? Branch { get; init; }
#if CHANGED
    public required string Currency { get; init; }

    public int Floor { get; init; }
#else
    public string? Phone { get; init; }

    public string? Floor { get; init; }
#endif
}

internal sealed record Borrowing([property: Id(0)] string Book);
#else
namespace Granary.TestLibrary;

internal sealed record Patron
{
    [Id(0)]
    public int Credit { get; init; }

    public List<Loan> Loans { get; init; } = [];

    public List<string> Topics { get; init; } = [];

    public Standing Standing { get; init; }

    public string? Phone { get; init; }

    public string? Floor { get; init; }
}

internal sealed record Loan([property: Id(0)] string Title);
#endif

internal enum Standing
{
    New,
#if CHANGED
    Blocked,
    Trusted,
#else
    Trusted,
    Blocked,
#endif
}
