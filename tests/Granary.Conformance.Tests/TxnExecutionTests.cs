using Google.Protobuf;
using static Granary.Conformance.Tests.Requests;
using static Granary.Protos.Compare.Types;

namespace Granary.Conformance.Tests;

public sealed class TxnExecutionTests(DefaultPair pair) : ConformanceTest(pair), IClassFixture<DefaultPair>
{
    private static readonly Compare Fails = Version("missing", CompareResult.Greater, 0);

    [Fact]
    public async Task Responses_come_in_the_order_of_the_taken_branch_whatever_their_kind()
    {
        await Same(Put("d"));
        var answer = await Same(Txn(then: [Range("d"), Put("p", prevKv: true), Delete("d", prevKv: true), Txn(), Range("a", "z")], otherwise: [Put("x")]));
        Assert.Equal(
            [
                ResponseOp.ResponseOneofCase.ResponseRange, ResponseOp.ResponseOneofCase.ResponsePut,
                ResponseOp.ResponseOneofCase.ResponseDeleteRange, ResponseOp.ResponseOneofCase.ResponseTxn,
                ResponseOp.ResponseOneofCase.ResponseRange,
            ],
            answer.Responses.Select(response => response.ResponseCase));
        await Same(Txn(when: [Fails], then: [Put("x")], otherwise: [Range("p"), Put("y")]));
        await Same(Everything());
    }

    [Fact]
    public async Task All_changes_of_a_txn_share_one_revision()
    {
        await Same(Put("old"));
        var answer = await Same(Txn(then: [Put("a"), Put("b"), Delete("old"), Txn(then: [Put("c"), Txn(then: [Put("d")])])]));
        Assert.Equal(Start + 2, answer.Header.Revision);
        Assert.All((await Same(Everything())).Kvs, kv => Assert.Equal(Start + 2, kv.ModRevision));
    }

    [Fact]
    public async Task A_txn_without_a_change_makes_no_revision()
    {
        await Same(Put("a"));
        foreach (var request in new[]
        {
            Txn(), Txn(then: [Range("a")]), Txn(then: [Delete("missing")]), Txn(then: [Delete("x", "z"), Delete("b", "a")]),
            Txn(when: [Fails], then: [Put("b")]), Txn(when: [Fails], then: [Delete("a")], otherwise: [Range("a"), Delete("b")]), Txn(then: [Txn()]),
            Txn(then: [Txn(when: [Fails], then: [Put("x")], otherwise: [Txn(then: [Range("a")])])]),
        })
        {
            Assert.Equal(Start + 1, (await Same(request)).Header.Revision);
        }

        await Same(Everything());
    }

    [Fact]
    public async Task Inner_headers_have_only_the_revision_from_the_first_change_on()
    {
        await Same(Put("a"));
        var answer = await Same(Txn(then:
        [
            Range("a"), Delete("missing"), Txn(then: [Range("a")]), Put("b"), Range("a"), Delete("missing"), Delete("a"), Txn(then: [Range("a"), Put("c")]),
        ]));
        Assert.Equal(Start + 1, answer.Responses[0].ResponseRange.Header.Revision);
        Assert.Equal(Start + 1, answer.Responses[1].ResponseDeleteRange.Header.Revision);
        Assert.Equal(new ResponseHeader(), answer.Responses[2].ResponseTxn.Header);
        Assert.Equal(new ResponseHeader { Revision = Start + 2 }, answer.Responses[3].ResponsePut.Header);
        Assert.Equal(Start + 2, answer.Responses[4].ResponseRange.Header.Revision);
        Assert.Equal(Start + 2, answer.Responses[5].ResponseDeleteRange.Header.Revision);
    }

    [Fact]
    public async Task A_read_sees_the_writes_before_it_in_the_txn_unless_it_names_the_revision_before()
    {
        await Same(Put("a", "old"));
        await Same(Txn(then: [Put("a", "new", prevKv: true), Range("a"), Range("a", revision: Start + 1)]));
        await Same(Txn(then: [Range("a"), Delete("a"), Range("a"), Range("a", "z", countOnly: true), Range("a", revision: Start + 2)]));
        await Same(Txn(then: [Range("n"), Put("n"), Range("\0", "\0"), Range("\0", "\0", revision: Start + 3), Range("n", "\0", limit: 1)]));
    }

    [Fact]
    public async Task A_read_may_not_name_the_revision_that_the_txn_makes()
    {
        await SameError(Expected.FutureRevision, Txn(then: [Put("a"), Range("a", revision: Start + 1)]));
        await SameError(Expected.FutureRevision, Txn(then: [Range("a", revision: Start + 1), Put("a")]));
        await SameError(Expected.FutureRevision, Txn(then: [Put("a"), Txn(then: [Range("a", revision: Start + 1)])]));
        var all = await Same(Everything());
        Assert.Equal((0L, Start), (all.Count, all.Header.Revision));
    }

    [Fact]
    public async Task A_negative_revision_is_compacted_in_a_txn_though_not_in_a_range()
    {
        await Same(Put("a"));
        await Same(Range("a", revision: -1));
        await SameError(Expected.Compacted, Txn(then: [Range("a", revision: -1)]));
        await SameError(Expected.Compacted, Txn(then: [Put("b"), Range("a", revision: -1)]));
        await SameError(Expected.Compacted, Txn(when: [Fails], otherwise: [Range("a", revision: long.MinValue)]));
    }

    [Fact]
    public async Task Bad_revisions_matter_only_on_the_path_taken()
    {
        await Same(Put("a"));
        await Same(Txn(then: [Range("a")], otherwise: [Range("a", revision: Start + 9)]));
        await Same(Txn(when: [Fails], then: [Range("a", revision: 1)], otherwise: [Put("b")]));
        await Same(Txn(then: [Txn(when: [Fails], then: [Range("a", revision: Start + 9)], otherwise: [Put("c")])]));
        await SameError(Expected.FutureRevision, Txn(then: [Range("a", revision: Start + 9)]));
        await SameError(Expected.Compacted, Txn(then: [Range("a", revision: Start - 1)]));
        await SameError(Expected.FutureRevision, Txn(then: [Txn(when: [Fails], otherwise: [Range("a", revision: Start + 9)])]));
    }

    [Fact]
    public async Task Puts_are_checked_before_reads_each_in_order_and_after_a_failed_check_nothing_is_written()
    {
        await Same(Put("a", "old"));
        await SameError(Expected.KeyNotFound, Txn(then: [Put("b"), Put("missing", "", ignoreValue: true), Range("a", revision: Start + 9)]));
        await SameError(Expected.KeyNotFound, Txn(then: [Put("b"), Range("a", revision: Start + 9), Put("missing", "", ignoreValue: true)]));
        await SameError(Expected.LeaseNotFound, Txn(then: [Put("b", lease: 42), Range("a", revision: Start - 1)]));
        await SameError(Expected.LeaseNotFound, Txn(then: [Range("a", revision: Start - 1), Put("b", lease: 42)]));
        await SameError(Expected.LeaseNotFound, Txn(then: [Range("a", revision: Start - 1), Txn(then: [Put("b", lease: 42)])]));
        await SameError(Expected.LeaseNotFound, Txn(then: [Put("b", lease: 42), Put("missing", "", ignoreValue: true)]));
        await SameError(Expected.KeyNotFound, Txn(then: [Put("missing", "", ignoreValue: true), Put("b", lease: 42)]));
        await SameError(Expected.KeyNotFound, Txn(then: [Txn(then: [Put("missing", "", ignoreValue: true)]), Put("b", lease: 42)]));
        await SameError(Expected.FutureRevision, Txn(then: [Put("b"), Range("a", revision: Start + 9), Range("a", revision: Start - 1)]));
        await SameError(Expected.Compacted, Txn(then: [Range("a", revision: Start - 1), Range("a", revision: Start + 9), Put("b")]));
        await SameError(Expected.Compacted, Txn(then: [Txn(then: [Range("a", revision: Start - 1)]), Range("a", revision: Start + 9)]));
        await SameError(Expected.KeyNotFound, Txn(then: [Delete("a"), Txn(then: [Put("c"), Put("missing", "v", ignoreLease: true)])]));

        // The reverse of a plain put, which checks the lease first.
        await SameError(Expected.KeyNotFound, Txn(then: [Put("b", "", lease: 42, ignoreValue: true)]));
        await SameError(Expected.LeaseNotFound, Put("b", "", lease: 42, ignoreValue: true));
        var all = await Same(Everything());
        Assert.Equal((1L, Start + 1), (all.Count, all.Header.Revision));
    }

    [Fact]
    public async Task Leases_and_missing_keys_matter_only_on_the_path_taken()
    {
        await Same(Txn(then: [Put("a")], otherwise: [Put("b", lease: 42), Put("missing", "", ignoreValue: true)]));
        await Same(Txn(when: [Fails], then: [Put("b", lease: 42)]));
        await Same(Everything());
    }

    [Fact]
    public async Task Ignoring_reads_the_key_from_the_state_before_the_txn()
    {
        await Same(Put("a", "kept"));
        await SameError(Expected.KeyNotFound, Txn(then: [Txn(then: [Put("new", "v")]), Txn(then: [Put("other", "", ignoreValue: true)])]));
        await Same(Txn(then: [Put("a", "", ignoreValue: true, prevKv: true), Range("a")]));
        await Same(Txn(then: [Put("a", "next", ignoreLease: true)]));
        await Same(Everything());
    }

    [Fact]
    public async Task An_open_ended_deletion_and_then_a_put_of_the_same_key_create_it_again()
    {
        await Same(Put("a", "1"));
        await Same(Put("a", "2"));
        await Same(Put("b", "1"));
        await Same(Txn(then: [Delete("a", "\0", prevKv: true), Put("a", "3", prevKv: true), Range("a", "\0")]));
        var kv = (await Same(Range("a"))).Kvs[0];
        Assert.Equal((Start + 4, Start + 4, 1L), (kv.CreateRevision, kv.ModRevision, kv.Version));
        await Same(Everything(Start + 3));
        await Same(Everything(Start + 4));
        await Same(Put("a", "4", prevKv: true));
        await Same(Everything(Start + 4));
        await Same(Everything());
    }

    [Fact]
    public async Task Keeping_the_value_of_a_key_that_the_txn_has_just_deleted_is_refused_without_effect()
    {
        // Not sent to etcd. It validates the put against the state before the txn, accepts it, and crashes when the put finds no key
        // ("unexpected error during txn with writes"), again on every restart.
        await Same(Put("a", "1"));
        await Same(Put("b", "1"));
        foreach (var keeping in new[] { Put("a", "", ignoreValue: true), Put("a", "2", ignoreLease: true), Put("b", "", ignoreValue: true, ignoreLease: true) })
        {
            await ErrorOfGranary(Expected.KeyNotFound, Txn(then: [Put("0"), Delete("a", "\0"), keeping]));
            await ErrorOfGranary(Expected.KeyNotFound, Txn(then: [Put("0"), Txn(then: [Delete("a", "\0")]), Txn(then: [keeping])]));
        }

        var all = await Same(Everything());
        Assert.Equal((2L, Start + 2), (all.Count, all.Header.Revision));
    }

    [Fact]
    public async Task A_put_then_an_open_ended_delete_removes_what_was_just_put()
    {
        await Same(Put("a", "1"));
        var answer = await Same(Txn(then: [Put("a", "2", prevKv: true), Put("n", "1", prevKv: true), Delete("a", "\0", prevKv: true), Range("a", "\0")]));
        Assert.Equal(2, answer.Responses[2].ResponseDeleteRange.Deleted);
        Assert.Equal(0, (await Same(Everything())).Count);
        await Same(Everything(Start + 1));
        await Same(Everything(Start + 2));
        await Same(Put("a", "3", prevKv: true));
        await Same(Range("a"));
        await Same(Everything(Start + 2));
    }

    [Fact]
    public async Task A_nested_put_then_a_nested_delete_of_one_key_share_a_revision()
    {
        foreach (var before in new IMessage[] { Delete("k"), Put("k", "before") })
        {
            await SameAnswer(before);
            var answer = await Same(Txn(then: [Txn(then: [Put("k", "1", prevKv: true)]), Txn(then: [Range("k"), Delete("k", prevKv: true), Range("k")])]));
            Assert.Equal(1, answer.Responses[1].ResponseTxn.Responses[1].ResponseDeleteRange.Deleted);
            Assert.Equal(0, (await Same(Range("k"))).Count);
            await Same(Put("k", "after", prevKv: true));
            await Same(Range("k"));
        }
    }

    [Fact]
    public async Task Two_deletes_of_one_key_delete_it_once()
    {
        await Same(Put("a"));
        await Same(Put("b"));
        var answer = await Same(Txn(then: [Delete("a", prevKv: true), Delete("a", "c", prevKv: true), Delete("a", "c", prevKv: true)]));
        Assert.Equal([1, 1, 0], answer.Responses.Select(response => response.ResponseDeleteRange.Deleted));
    }

    [Fact]
    public async Task Nested_branches_run_by_their_own_compares()
    {
        await Same(Put("a", "1"));
        var nested = Txn(when: [Value("a", CompareResult.Equal, "1")], then: [Put("then", prevKv: true)], otherwise: [Put("else", prevKv: true)]);
        await Same(Txn(when: [Fails], then: [Put("x")], otherwise: [nested, Range("a", "z")]));
        await Same(Put("a", "2"));
        await Same(Txn(then: [Txn(then: [nested]), Range("a", "z", keysOnly: true)]));
        await Same(Everything());
    }

    [Fact]
    public async Task Ranges_in_a_txn_know_every_option()
    {
        await Same(Txn(then: [Put("a", "3"), Put("b", "2"), Put("c", "1")]));
        await Same(Put("b", "9"));
        await Same(Txn(then:
        [
            Range("a", "z", limit: 2), Range("a", "z", countOnly: true), Range("a", "z", keysOnly: true, serializable: true),
            Range("a", "z", order: RangeRequest.Types.SortOrder.Descend, target: RangeRequest.Types.SortTarget.Value, limit: 1),
            Range("a", "z", minMod: Start + 2), Range("a", "z", maxCreate: Start), Range("a", "z", revision: Start + 1, limit: 1), Range("z", "a"),
        ]));
        await Same(Txn(then: [Range("a", serializable: true), Range("b", serializable: true)]));
    }

    [Fact]
    public async Task A_txn_reading_a_compacted_revision_fails_whatever_is_physically_gone()
    {
        // In etcd 18667, members diverged because one had already removed the revision. Granary checks the logical compacted revision.
        await Same(Put("a", "1"));
        await Same(Put("a", "2"));
        await Same(Put("a", "3"));
        await Same(Compact(Start + 3));
        await SameError(Expected.Compacted, Txn(then: [Range("a", revision: Start + 2), Put("b")]));
        await SameError(Expected.Compacted, Txn(then: [Range("a", revision: Start + 1)]));
        await Same(Txn(then: [Range("a", revision: Start + 3), Put("b")]));
    }
}
