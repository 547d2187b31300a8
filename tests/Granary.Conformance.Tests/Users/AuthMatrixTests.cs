using Google.Protobuf;
using static Granary.Conformance.Tests.Requests;

namespace Granary.Conformance.Tests.Users;

/// <summary>
/// Random users with random roles make random calls on ranges of every shape, while permissions change. Both servers must allow and deny
/// the same calls, with the same effects.
/// </summary>
public abstract class AuthMatrix(AuthPair pair) : AuthTest(pair)
{
    private const int MaxCases = 10_000;
    private const int CasesPerState = 100;
    private const int Roles = 5;
    private const int Users = 6;
    private const int Leases = 4;

    private static readonly string[] Keys = ["\0", "a", "a\0", "ab", "b", "b\u00ff", "c", "d", "\u00ff", "\u00ff\u00ff"];

    // Servers that refused every call, or allowed every call, would agree too. A watch is refused in its response, not by an error.
    private static readonly string[] RequiredOutcomes =
    [
        $"{nameof(WatchCreateRequest)}: allowed",
        .. from call in (string[])
        [
            nameof(RangeRequest), nameof(PutRequest), nameof(DeleteRangeRequest), nameof(TxnRequest),
            nameof(LeaseKeepAliveRequest), nameof(LeaseTimeToLiveRequest), nameof(LeaseRevokeRequest),
        ]
        from outcome in (string[])["allowed", "etcdserver: permission denied"]
        select $"{call}: {outcome}",
    ];

    private static int Cases => Tier.Count(quick: 1_000, full: MaxCases);

    private Random _random = new(0);

    private string SecondRoot => UserName(Users);

    [Fact]
    public async Task Random_calls_are_allowed_or_refused_as_by_etcd()
    {
        var seed = Seeds.Next();
        _random = new Random(seed);
        var told = new Dictionary<string, int>();
        await SetUp();

        // The rarest outcomes can be missing from a short run, which then continues.
        for (var i = 0; i < Cases || (i < MaxCases && !RequiredOutcomes.All(told.ContainsKey)); i++)
        {
            if (i % CasesPerState == 0)
            {
                await ChangeRights();
            }

            var request = AnyCall();
            var answer = await As(AnyUser(), request);
            var kind = $"{request.Descriptor.Name}: {(answer.Message is null ? answer.Text : "allowed")}";
            told[kind] = told.GetValueOrDefault(kind) + 1;
        }

        await Root(Everything(), new LeaseLeasesRequest());
        TestContext.Current.TestOutputHelper!.WriteLine(
            string.Join('\n', told.OrderBy(entry => entry.Key, StringComparer.Ordinal).Select(entry => $"{entry.Value} × {entry.Key}")));
        Assert.DoesNotContain(RequiredOutcomes, outcome => !told.ContainsKey(outcome));
    }

    private protected virtual string UserName(int number) => $"u{number}";

    private async Task SetUp()
    {
        await Enable();
        for (var i = 0; i < Roles; i++)
        {
            await Root(AddRole($"r{i}"));
        }

        for (var i = 0; i < Users; i++)
        {
            await AddAndLogIn(UserName(i));
        }

        await AddAndLogIn(SecondRoot);
        await Root(GrantRole(SecondRoot, "root"));
        for (var i = 1; i <= Leases; i++)
        {
            await Root(new LeaseGrantRequest { ID = LeaseId(i), TTL = 100_000 });
        }
    }

    /// <summary>Changes permissions and role memberships, and occasionally attaches a key to a lease.</summary>
    private async Task ChangeRights()
    {
        for (var i = 0; i < 6; i++)
        {
            var role = $"r{_random.Next(Roles)}";
            var (key, end) = Shape();

            // etcd replaces a permission's type only if it is the first permission with that key. Otherwise it adds another.
            await As("root", Revoke(role, key, end));
            await As("root", _random.Next(8) switch
            {
                0 => new AuthStatusRequest(),
                1 => new AuthRoleDeleteRequest { Role = role },
                2 => AddRole(role),
                3 => RevokeRole(UserName(_random.Next(Users)), role),
                4 => GrantRole(UserName(_random.Next(Users)), role),
                _ => Grant(role, (Permission.Types.Type)_random.Next(3), key, end),
            });
        }

        for (var i = 1; i <= Leases; i++)
        {
            await As("root", new LeaseGrantRequest { ID = LeaseId(i), TTL = 100_000 });
            await As("root", Put(Key(), lease: LeaseId(_random.Next(1, Leases + 1))));
        }
    }

    private string? AnyUser() => _random.Next(12) switch
    {
        0 => null,
        1 => "forged.1",
        2 => "root",
        3 => SecondRoot,
        _ => UserName(_random.Next(Users)),
    };

    private IMessage AnyCall()
    {
        var (key, end) = Shape();
        return _random.Next(22) switch
        {
            <= 3 => Range(key, end),
            4 => Range(key, end, countOnly: true),
            <= 7 => AnyPut(),
            <= 9 => Delete(key, end, prevKv: _random.Next(2) == 0),
            <= 13 => AnyTxn(depth: 2),
            14 => new LeaseKeepAliveRequest { ID = AnyLease() },
            15 => new LeaseTimeToLiveRequest { ID = AnyLease(), Keys = _random.Next(3) > 0 },
            16 => _random.Next(3) == 0 ? new LeaseRevokeRequest { ID = AnyLease() } : new LeaseLeasesRequest(),
            17 => _random.Next(4) == 0 ? new LeaseGrantRequest { ID = LeaseId(_random.Next(1, Leases + 2)), TTL = 100_000 } : new MemberListRequest(),
            18 => Compact(1),
            19 => new AlarmRequest { Action = (AlarmRequest.Types.AlarmAction)_random.Next(1), Alarm = AlarmType.Nospace },
            _ => AnyWatch(),
        };
    }

    private PutRequest AnyPut() => Put(Key(), lease: _random.Next(3) == 0 ? AnyLease() : 0, prevKv: _random.Next(3) == 0);

    private WatchCreateRequest AnyWatch()
    {
        var (key, end) = Shape();

        // For an open-ended watch, etcd checks only that the first key may be read. Granary requires all of them.
        return new WatchCreateRequest { Key = Bytes(key), RangeEnd = Bytes(end == "\0" ? "" : end), StartRevision = 0 };
    }

    private TxnRequest AnyTxn(int depth)
    {
        var txn = new TxnRequest();
        for (var i = _random.Next(3); i > 0; i--)
        {
            var (key, end) = Shape();
            txn.Compare.Add(new Compare
            {
                Key = Bytes(key),
                RangeEnd = Bytes(end),
                Target = Compare.Types.CompareTarget.Version,
                Result = Compare.Types.CompareResult.Greater,
            });
        }

        for (var i = _random.Next(3); i > 0; i--)
        {
            (_random.Next(2) == 0 ? txn.Success : txn.Failure).Add(AnyOp(depth));
        }

        return txn;
    }

    private RequestOp AnyOp(int depth)
    {
        var (key, end) = Shape();
        return _random.Next(depth > 0 ? 4 : 3) switch
        {
            0 => new RequestOp { RequestRange = Range(key, end) },
            1 => new RequestOp { RequestPut = AnyPut() },
            2 => new RequestOp { RequestDeleteRange = Delete(key, end, prevKv: _random.Next(2) == 0) },
            _ => new RequestOp { RequestTxn = AnyTxn(depth - 1) },
        };
    }

    private string Key() => Keys[_random.Next(Keys.Length)];

    /// <summary>
    /// A single key, a range, an empty range, all keys from one on, or all keys. Whether etcd allows an inverted range depends on the shape
    /// of its permission tree.
    /// </summary>
    private (string Key, string End) Shape() => _random.Next(8) switch
    {
        <= 2 => (Key(), ""),
        <= 5 => InOrder(Key(), Key()),
        6 => (Key(), "\0"),
        _ => ("\0", "\0"),
    };

    private static (string Key, string End) InOrder(string one, string other) =>
        string.CompareOrdinal(one, other) <= 0 ? (one, other) : (other, one);

    private long AnyLease() => LeaseId(_random.Next(1, Leases + 2));

    private long LeaseId(int number) => (1000 * Start) + number;
}

/// <inheritdoc/>
public sealed class AuthMatrixTests(AuthPair pair) : AuthMatrix(pair), IClassFixture<AuthPair>;

/// <inheritdoc/>
[Trait(Tier.Name, Tier.Native)]
public sealed class SplitAuthMatrixTests(SplitAuthPair pair) : AuthMatrix(pair), IClassFixture<SplitAuthPair>;

/// <summary>The users are external identities on Granary. Half have their roles through a group, the second root among them.</summary>
[Trait(StoreTrait.Name, StoreTrait.Default)]
public sealed class ExternalAuthMatrixTests(ExternalAuthPair pair) : AuthMatrix(pair), IClassFixture<ExternalAuthPair>
{
    private protected override string UserName(int number) => $"{(number % 2 == 0 ? "oidc-group" : "oidc")}:test:u{number}";
}
