using CsCheck;
using Google.Protobuf;
using Granary.Grains.Watches;
using Granary.Model;
using Granary.Protos;
using FilterType = Granary.Protos.WatchCreateRequest.Types.FilterType;

namespace Granary.Grains.Tests.Watches;

/// <summary>
/// The hub under random writes, compactions, lagging, repeated and lost deliveries, cancels and slow readers: what each watcher
/// receives is the filtered history from its start revision, whatever happened on the way.
/// </summary>
public sealed class WatchHubTests
{
    private static readonly Gen<WatchCreateRequest> Create = Gen.Select(
        RandomRequests.Key, RandomRequests.RangeEnd, Gen.Int[-6, 4], Gen.Bool, Gen.Bool, Gen.Bool,
        Gen.Frequency((6, Gen.Const<FilterType[]>([])), (1, Gen.Const<FilterType[]>([FilterType.Noput])), (1, Gen.Const<FilterType[]>([FilterType.Nodelete]))),
        (key, end, start, previous, progress, fragment, filters) => new WatchCreateRequest
        {
            Key = key,
            RangeEnd = end,
            StartRevision = start,
            PrevKv = previous,
            ProgressNotify = progress,
            Fragment = fragment,
            Filters = { filters },
        });

    private static readonly Gen<object> Action = Gen.Frequency<object>(
        (8, RandomRequests.Write.Select(request => (object)new WriteAction(request))),
        (1, Gen.Int[0, 6].Select(back => (object)new CompactAction(back))),
        (1, Gen.Int[1, 4].Select(steps => (object)new ReclaimAction(steps))),
        (2, Gen.Int[1, 3].Select(changes => (object)new ApplyDeferredAction(changes))),
        (6, Gen.Select(Gen.Int[1, 5], Gen.Frequency((9, Gen.Const(0)), (1, Gen.Int[-3, 3])), (count, skip) => (object)new DeliverAction(count, skip))),
        (3, Gen.Select(Gen.Int[1, 2], Create, (stream, request) => (object)new CreateAction(stream, request, IsRelative: true))),
        (1, Gen.Select(Gen.Int[1, 2], Gen.Int[0, 3], (stream, id) => (object)new CancelAction(stream, id))),
        (4, Gen.Select(Gen.Int[1, 2], Gen.Int[1, 6], (stream, count) => (object)new TakeAction(stream, count))),
        (3, Gen.Const((object)new BeginPassAction())),
        (3, Gen.Const((object)new ReadPassAction())),
        (3, Gen.Const((object)new EndPassAction())),
        (1, Gen.Const((object)new FailPassAction())),
        (4, Gen.Int[1, 3].Select(count => (object)new SkipAction(count))),
        (1, Gen.Const((object)new FeedOverflowAction())),
        (2, Gen.Select(Gen.Int[1, 2], Gen.Bool, (stream, asked) => (object)new ProgressAction(stream, asked))));

    [Fact]
    public void Every_watcher_receives_the_filtered_history_from_its_start_revision_and_progress_never_overtakes_it() =>
        Gen.Select(Action.Array[1, 90], Gen.Int[1, 6], Gen.Int[1, 6]).Seeded().Sample(
            (actions, listedDeletions, changesPerPass) =>
            {
                using var world = new HubWorld(listedDeletions, changesPerPass);
                foreach (var action in actions)
                {
                    world.Do(action);
                }

                world.Settle();
                world.AssertAllDelivered();
            },
            iter: 6000, threads: 2, print: sample => $"{sample.Item2} {sample.Item3}\n{string.Join('\n', sample.Item1)}");

    [Fact]
    public void A_commit_is_skipped_unless_a_watcher_or_a_progress_request_needs_it()
    {
        using var world = new HubWorld();
        world.Do(new CreateAction(2, new WatchCreateRequest { Key = Bytes("a"), RangeEnd = Bytes("c") }));
        world.Do(new WriteAction(new PutRequest { Key = Bytes("c") }));
        world.Do(new SkipAction(1));
        Assert.Equal(2, world.Position);

        world.Do(new WriteAction(new PutRequest { Key = Bytes("b") }));
        world.Do(new SkipAction(1));
        Assert.Equal(2, world.Position);
        world.Do(new DeliverAction(1, 0));

        world.Do(new WriteAction(new PutRequest { Key = Bytes("c") }));
        world.Do(new ProgressAction(2, Asked: true));
        world.Do(new SkipAction(1));
        world.Settle();
        Assert.Equal(4, Assert.Single(world.Received(2), static response => response.WatchId == -1).Header.Revision);
    }

    [Fact]
    public void A_pass_reads_no_more_for_one_watcher_when_others_of_its_key_are_ahead()
    {
        using var world = new HubWorld(changesPerPass: 100);
        var put = new PutRequest { Key = Bytes("a"), Value = Bytes(new string('v', 600_000)) };
        for (var revision = 2; revision <= 7; revision++)
        {
            world.Do(new WriteAction(put));
        }

        world.Do(new DeliverAction(6, 0));
        foreach (var start in (long[])[2, 7, 7, 7, 7, 7])
        {
            world.Do(new CreateAction(2, new WatchCreateRequest { Key = put.Key, StartRevision = start }, IsRelative: false));
        }

        world.Settle();
        world.AssertAllDelivered();
        Assert.Equal(2, world.Received(2).Max(static response => response.Events.Count));
    }

    [Fact]
    public void Watchers_that_compete_for_a_small_budget_miss_nothing_and_release_all_of_it() =>
        Gen.Select(Action.Array[1, 90], Gen.Int[0, 2000], Gen.Int[0, 400]).Seeded().Sample(
            (actions, maxBytes, allowanceBytes) =>
            {
                var budget = new WatchBudget(maxBytes, allowanceBytes);
                using var world = new HubWorld(listedDeletions: 3, changesPerPass: 1 + (maxBytes % 3), budget, revisionBytes: maxBytes);
                foreach (var action in actions)
                {
                    world.Do(action);
                }

                world.Settle();
                world.AssertAllDelivered();
                Assert.Equal(0, budget.Bytes);
            },
            iter: Tier.Count(quick: 2000, full: 20_000),
            threads: 2,
            print: sample => $"{sample.Item2} {sample.Item3}\n{string.Join('\n', sample.Item1)}");

    [Fact]
    public void A_stream_gets_its_events_despite_a_compaction_while_another_holds_the_budget_and_never_reads()
    {
        using var world = new HubWorld(budget: new WatchBudget(maxBytes: 150_000));
        foreach (var stream in (int[])[1, 2])
        {
            world.Do(new CreateAction(stream, new WatchCreateRequest { Key = Bytes($"{stream}") }));
            world.Do(new WriteAction(new PutRequest { Key = Bytes($"{stream}"), Value = Bytes(new string('v', 100_000)) }));
            world.Do(new DeliverAction(1, 0));
        }

        world.Do(new WriteAction(new PutRequest { Key = Bytes("2") }));
        world.Do(new CompactAction(0));
        world.Do(new ReclaimAction(100));
        world.Do(new BeginPassAction());
        world.Do(new EndPassAction());
        world.Do(new DeliverAction(1, 0));
        world.Do(new ReclaimAction(100));
        Assert.True(world.IsReclaimed);

        world.Do(new TakeAction(2, 10));
        var received = world.Received(2).SelectMany(static response => response.Events);
        Assert.Equal([100_000, 0], received.Select(static put => put.Kv.Value.Length));
    }

    [Fact]
    public void A_watcher_whose_client_is_slower_than_the_writers_loses_its_pin()
    {
        using var world = new HubWorld(changesPerPass: 1, budget: new WatchBudget(maxBytes: 0, allowanceBytes: 0));
        var write = new WriteAction(new PutRequest { Key = Bytes("k") });
        List<object> second = [write, write, new DeliverAction(2, 0), new BeginPassAction(), new EndPassAction(), new TakeAction(1, 9)];
        world.Do(new CreateAction(1, new WatchCreateRequest { Key = Bytes("k") }));
        for (var check = 0; check <= PinningWatchers.ChecksToCatchUp; check++)
        {
            second.ForEach(world.Do);
            Assert.Equal(1, world.PinningCount);
            world.CheckPins();
        }

        second.ForEach(world.Do);
        Assert.Equal(0, world.PinningCount);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_watcher_receives_a_whole_bulk_deletion_despite_an_immediate_compaction(bool isOfLease)
    {
        using var world = new HubWorld(listedDeletions: 10, changesPerPass: 8);
        world.Do(new WriteAction(new LeaseGrantRequest { ID = 7, TTL = 100 }));
        for (var i = 0; i < 100; i++)
        {
            world.Do(new WriteAction(new PutRequest { Key = Bytes($"k{i:D2}"), Value = Bytes("v"), Lease = isOfLease ? 7 : 0 }));
        }

        world.Do(new DeliverAction(int.MaxValue, 0));
        world.Do(new CreateAction(1, new WatchCreateRequest { Key = Bytes("k2"), RangeEnd = Bytes("k7"), Fragment = true, PrevKv = true }));
        world.Do(new CreateAction(1, new WatchCreateRequest { Key = Bytes("k99") }));
        world.Do(new CreateAction(1, new WatchCreateRequest { Key = Bytes("l"), RangeEnd = Bytes("m") }));
        world.Do(new CreateAction(2, new WatchCreateRequest { Key = Bytes("k"), RangeEnd = Bytes("l") }));
        world.Do(
            new WriteAction(
                isOfLease ? new LeaseRevokeRequest { ID = 7 } : new DeleteRangeRequest { Key = Bytes("k"), RangeEnd = Bytes("l") }));
        world.Do(new WriteAction(new PutRequest { Key = Bytes("k50"), Value = Bytes("again") }));
        world.Do(new DeliverAction(int.MaxValue, 0));

        // Watchers of other keys do not lag at all.
        Assert.Equal(3, world.PinningCount);
        world.Do(new CompactAction(0));
        world.Do(new ApplyDeferredAction(1000));
        world.Do(new ReclaimAction(1000));
        world.Settle();
        Assert.DoesNotContain(world.Received(1).Concat(world.Received(2)), response => response.Canceled);
        world.AssertAllDelivered();
        Assert.Equal(51, world.Received(1).Where(response => response.WatchId == 0).Sum(response => response.Events.Count));
        Assert.Contains(world.Received(1), response => response.Fragment);
        Assert.DoesNotContain(world.Received(2), response => response.Fragment);
        world.Do(new ReclaimAction(1000));
        Assert.Equal(0, world.PinningCount);
        Assert.True(world.IsReclaimed);
    }

    [Fact]
    public void History_stays_pinned_while_other_watchers_cancel_or_receive_fragments()
    {
        using var world = new HubWorld(listedDeletions: 10, changesPerPass: 8);
        for (var i = 0; i < 100; i++)
        {
            world.Do(new WriteAction(new PutRequest { Key = Bytes($"k{i:D2}") }));
        }

        world.Do(new DeliverAction(int.MaxValue, 0));
        var all = new WatchCreateRequest { Key = Bytes("k"), RangeEnd = Bytes("l"), Fragment = true };
        world.Do(new CreateAction(1, new WatchCreateRequest { Key = Bytes("k") }));
        world.Do(new CreateAction(2, all));
        world.Do(new CreateAction(2, new WatchCreateRequest { Key = Bytes("other") }));
        world.Do(new CreateAction(1, all));
        world.Do(new WriteAction(new DeleteRangeRequest { Key = Bytes("k"), RangeEnd = Bytes("l") }));
        world.Do(new DeliverAction(int.MaxValue, 0));
        world.Do(new CompactAction(0));
        world.Do(new ApplyDeferredAction(1000));
        world.Do(new ReclaimAction(1000));

        // The first watcher of the pass is canceled before its events are read.
        world.Do(new BeginPassAction());
        world.Do(new CancelAction(1, 0));
        world.Do(new CancelAction(1, 1));
        world.Do(new EndPassAction());

        // This watcher finds the stream occupied by another watcher's fragments.
        world.Do(new WriteAction(new PutRequest { Key = Bytes("other") }));
        world.Do(new DeliverAction(int.MaxValue, 0));
        Assert.Equal(2, world.PinningCount);
        world.Do(new WriteAction(new PutRequest { Key = Bytes("other") }));
        world.Do(new CompactAction(0));
        world.Do(new ReclaimAction(1000));
        world.Settle();
        Assert.Equal(100, world.Received(2).Where(response => response.WatchId == 0).Sum(response => response.Events.Count));
        Assert.Equal(2, world.Received(2).Where(response => response.WatchId == 1).Sum(response => response.Events.Count));
        Assert.DoesNotContain(world.Received(2), response => response.CompactRevision > 0);
    }

    [Fact]
    public void Etcd_20221_a_watcher_receives_no_event_or_progress_below_a_future_start_revision()
    {
        // One place decides: an event is offered only at or above Watcher.Next, progress only at or above StartRevision.
        using var world = new HubWorld();
        world.Do(new CreateAction(1, new WatchCreateRequest { Key = Bytes("k"), StartRevision = 5, ProgressNotify = true }));
        for (var i = 0; i < 6; i++)
        {
            world.Do(new WriteAction(new PutRequest { Key = Bytes("k") }));
            world.Do(new DeliverAction(1, 0));
            world.Do(new ProgressAction(1, Asked: true));
            world.Do(new ProgressAction(1, Asked: false));
        }

        world.Settle();
        var received = world.Received(1).Where(response => !response.Created).ToList();
        Assert.Equal(5, received[0].Header.Revision);
        Assert.Equal(5, received[0].Events[0].Kv.ModRevision);
        Assert.All(received, response => Assert.True(response.Header.Revision >= 5));
        world.AssertAllDelivered();
    }

    [Fact]
    public void Etcd_17529_a_thousand_watchers_of_a_stalled_stream_lose_no_event()
    {
        // A full send buffer rejects events. The watcher then reads them from history, so none is dropped.
        using var world = new HubWorld();
        for (var i = 0; i < 1000; i++)
        {
            world.Do(new CreateAction(1, new WatchCreateRequest { Key = Bytes("k") }));
        }

        for (var i = 0; i < 50; i++)
        {
            world.Do(new WriteAction(new PutRequest { Key = Bytes("k") }));
            world.Do(new DeliverAction(1, 0));
        }

        world.Settle();
        Assert.Equal(50_000, world.Received(1).Sum(response => response.Events.Count));
        world.AssertAllDelivered();
    }

    [Fact]
    public void Etcd_15220_progress_never_overtakes_events_that_are_still_queued()
    {
        // Progress goes into the same send buffer as the events before it, and only when no watcher on the stream lags.
        using var world = new HubWorld();
        world.Do(new CreateAction(1, new WatchCreateRequest { Key = Bytes("k"), ProgressNotify = true }));
        for (var i = 0; i < 200; i++)
        {
            world.Do(new WriteAction(new PutRequest { Key = Bytes("k"), Value = ByteString.CopyFrom(new byte[300]) }));
            world.Do(new ProgressAction(1, Asked: true));
            world.Do(new DeliverAction(1, 0));
            world.Do(new ProgressAction(1, Asked: i % 2 == 0));
            world.Do(new TakeAction(1, i % 3));
        }

        world.Settle();
        Assert.Contains(world.Received(1), response => response.WatchId == -1);
        world.AssertAllDelivered();
    }

    [Fact]
    public void Etcd_17247_the_events_of_a_repeated_commit_are_sent_once()
    {
        // Events are created in one place, from the commit. A repeated delivery is recognized by its revision.
        using var world = new HubWorld();
        world.Do(new CreateAction(2, new WatchCreateRequest { Key = Bytes("a"), RangeEnd = Bytes("z") }));
        world.Do(new WriteAction(new TxnRequest
        {
            Success =
            {
                new RequestOp { RequestPut = new PutRequest { Key = Bytes("b") } },
                new RequestOp { RequestRange = new RangeRequest { Key = Bytes("b") } },
                new RequestOp { RequestPut = new PutRequest { Key = Bytes("c") } },
            },
        }));
        world.Do(new DeliverAction(1, 0));
        world.Do(new DeliverAction(1, -1));
        world.Settle();
        Assert.Equal(["b", "c", "settled"], world.Received(2).SelectMany(response => response.Events).Select(change => change.Kv.Key.ToStringUtf8()));
        world.AssertAllDelivered();
    }

    [Fact]
    public void The_prev_kv_of_a_key_that_a_txn_changes_repeatedly_predates_the_txn_live_and_in_history()
    {
        using var world = new HubWorld();
        world.Do(new WriteAction(new PutRequest { Key = Bytes("k"), Value = Bytes("old") }));
        world.Do(new DeliverAction(1, 0));
        world.Do(new CreateAction(1, new WatchCreateRequest { Key = Bytes("k"), PrevKv = true }));
        var delete = new RequestOp { RequestDeleteRange = new DeleteRangeRequest { Key = Bytes("k"), RangeEnd = ByteString.CopyFrom(0) } };
        var put = new RequestOp { RequestPut = new PutRequest { Key = Bytes("k"), Value = Bytes("new") } };
        world.Do(new WriteAction(new TxnRequest
        {
            Success = { delete, new RequestOp { RequestTxn = new TxnRequest { Success = { put } } }, new RequestOp { RequestTxn = new TxnRequest { Success = { delete } } } },
        }));
        world.Do(new DeliverAction(1, 0));
        world.Do(new CreateAction(2, new WatchCreateRequest { Key = Bytes("k"), StartRevision = 3, PrevKv = true }));
        world.Settle();
        foreach (var stream in (int[])[1, 2])
        {
            Assert.Equal(["old", null, "old"], world.Received(stream).SelectMany(response => response.Events).Select(change => change.PrevKv?.Value.ToStringUtf8()));
        }
    }

    [Fact]
    public void Etcd_18089_and_19179_a_watch_from_the_compacted_revision_sees_the_deletion_there()
    {
        // Compaction removes what events up to it have superseded, and events below it: never those of the revision itself.
        using var world = new HubWorld();
        world.Do(new WriteAction(new PutRequest { Key = Bytes("k") }));
        world.Do(new WriteAction(new DeleteRangeRequest { Key = Bytes("k") }));
        world.Do(new CompactAction(0));
        world.Do(new ReclaimAction(100));
        world.Do(new CreateAction(1, new WatchCreateRequest { Key = Bytes("k"), StartRevision = 3, PrevKv = true }));
        world.Settle();
        var deletion = Assert.Single(world.Received(1).SelectMany(response => response.Events));
        Assert.Equal((Event.Types.EventType.Delete, 3L), (deletion.Type, deletion.Kv.ModRevision));
        world.AssertAllDelivered();
    }
}
