using System.Collections.Concurrent;
using System.Diagnostics;
using Granary.Orleans.Indexes;
using Granary.Orleans.Queries;
using Granary.Orleans.Tests.OneTxn;
using Granary.Orleans.Tests.Queues;
using Microsoft.Extensions.DependencyInjection;
using Orleans;
using Orleans.Hosting;
using Orleans.Runtime;

namespace Granary.Orleans.Tests.Changes;

/// <summary>A query updates or clears its results.</summary>
public abstract class ChangeTests(BothServers servers, Product product) : IAsyncLifetime
{
    private static readonly ChangeOptions Fast = new() { MaxPerSecond = int.MaxValue };

    private readonly QueueCluster _cluster = new(servers.Of(product).Address);

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private GrainStates States => _cluster.States();

    private StateQuery<Account> All => States.List<Account>(typeof(UserGrain));

    private string Folder => $"orleans/{_cluster.Id}/";

    public async ValueTask InitializeAsync()
    {
        await _cluster.AddAccountSilo(static silo => AccountCluster.AddIndexes(silo.UseGranaryReminderService()));
        await Task.WhenAll(_cluster.AwaitIndex("email"), _cluster.AwaitIndex("age"), _cluster.AwaitIndex("tag"));
    }

    public async ValueTask DisposeAsync()
    {
        await _cluster.DisposeAsync();
        GC.SuppressFinalize(this);
    }

    [Fact]
    public async Task An_update_changes_each_result_once_with_its_entries_and_its_active_grain()
    {
        await Fill(150, static number => new Account { Age = number, Tags = ["a", "b"], Notes = new('n', number == 7 ? 9000 : 0) });
        var query = States.FindInRange<Account>("age", from: 5);
        var active = 0;

        var first = await query.UpdateAsync("older", Older, Fast, Cancellation);
        await _cluster.In("007", grain => Task.FromResult(active = grain.State.State.Age));
        var again = await query.UpdateAsync("older", Older, Fast, Cancellation);
        var tagged = await States.FindInRange<Account>("tag").UpdateAsync("of two values", Older, Fast, Cancellation);

        Assert.Equal(1007, active);
        Assert.Equal([new(145, 0, 0), default, new(150, 0, 0)], new[] { first.Counts, again.Counts, tagged.Counts });
        Assert.Equal(Enumerable.Range(0, 150).Select(static number => number + (number < 5 ? 1000 : 2000)), await Ages());
        Assert.Equal(["007"], await States.Find<Account>("age", 2007).Keys());
        await Assert.ThrowsAsync<ArgumentException>(() => All.UpdateAsync("older", Older, Fast, Cancellation));
        Assert.True(await States.ForgetUpdateAsync("older", Cancellation));
        Assert.Equal(150, (await All.UpdateAsync("older", static account => account, Fast, Cancellation)).Counts.Unchanged);
    }

    [Fact]
    public async Task A_grains_write_during_the_function_is_kept_and_can_take_it_out_of_a_clear()
    {
        await Fill(1, static _ => new Account { Age = 1 });
        var calls = 0;

        await All.UpdateAsync("older", WriteFirst, Fast, Cancellation);

        Assert.Equal((2, "grain", 1002), (calls, (await All.SingleAsync(Cancellation)).State!.Notes, (await Ages())[0]));
        var isFirst = true;
        _cluster.Hosts[0].Calls().OnWrite = async request =>
        {
            if (FaultyCalls.HasKey(request, "!recovered") && Interlocked.Exchange(ref isFirst, false))
            {
                await _cluster.Edit("000", new Account { Age = 3 });
            }

            return WriteFault.None;
        };
        Assert.Equal(default, (await States.Find<Account>("age", 1002).ClearAsync(cancellationToken: Cancellation)).Counts);
        Assert.Equal([3], await Ages());

        Account WriteFirst(Account account)
        {
            if (calls++ == 0)
            {
                _cluster.Save("000", new Account { Age = 2, Notes = "grain" }).GetAwaiter().GetResult();
            }

            return Older(account);
        }
    }

    [Fact]
    public async Task A_dry_run_writes_nothing_and_failed_states_alone_are_tried_again()
    {
        await Fill(30, static number => new Account { Age = number, Email = $"{number}" });
        var visits = _cluster.KeyOf("damaged").Replace("account", "visits", StringComparison.Ordinal);
        await _cluster.Store.PutAsync(visits, "{", cancellationToken: Cancellation);

        var dry = await All.UpdateAsync("repair", Repair, Fast with { IsDryRun = true }, Cancellation);

        Assert.Equal((new ChangeCounts(27, 1, 2), 10, 0), (dry.Counts, dry.Samples.Count, await _cluster.CountKeys($"{Folder}changes/")));
        Assert.All(dry.Samples, static sample => Assert.Equal(sample.Before!.Age + 1000, sample.After!.Age));
        var failed = await All.UpdateAsync("repair", Repair, Fast, Cancellation);
        var reasons = failed.Failures.ToDictionary(static one => $"{one.GrainId.Key}", static one => one.Reason);
        Assert.Equal((new ChangeCounts(26, 1, 3), "one"), (failed.Counts, reasons["001"]));
        Assert.Contains("must return", reasons["002"], StringComparison.Ordinal);
        Assert.Contains("unique", reasons["003"], StringComparison.Ordinal);
        Assert.Equal(new ChangeCounts(3, 0, 0), (await All.UpdateAsync("repair", Older, Fast, Cancellation)).Counts);
        Assert.Equal(Enumerable.Range(0, 30).Select(static number => number == 0 ? 0 : number + 1000), await Ages());
        Assert.Equal(1, await _cluster.CountKeys($"{Folder}changes/"));
        var unreadable = await States.List<int>(typeof(UserGrain)).UpdateAsync("visits", static count => count + 1, Fast, Cancellation);
        Assert.Equal("damaged", $"{Assert.Single(unreadable.Failures).GrainId.Key}");

        static Account Repair(Account account) => account.Age switch
        {
            0 => account,
            1 => throw new InvalidDataException("one"),
            2 => null!,
            3 => Older(account) with { Email = "0" },
            _ => Older(account),
        };
    }

    [Fact]
    public async Task A_canceled_update_continues_at_its_rate_even_with_two_callers()
    {
        await Fill(120, static number => new Account { Age = number });
        using var canceling = CancellationTokenSource.CreateLinkedTokenSource(Cancellation);
        var reports = new Reports(canceling.Cancel);
        var start = Stopwatch.GetTimestamp();

        var slow = All.UpdateAsync("older", Older, new() { MaxPerSecond = 40, Progress = reports }, canceling.Token);
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => slow);

        Assert.True(Stopwatch.GetElapsedTime(start) > TimeSpan.FromSeconds(0.9));
        Assert.Equal([new ChangeCounts(40, 0, 0)], reports.Counts);
        var both = await Task.WhenAll(Enumerable.Range(0, 2).Select(_ => All.UpdateAsync("older", Older, Fast, Cancellation)));
        Assert.Equal(80, both.Sum(static result => result.Counts.Changed));
        Assert.Equal(Enumerable.Range(1000, 120), await Ages());
    }

    [Fact]
    public async Task An_update_whose_name_is_forgotten_meanwhile_fails()
    {
        await Fill(1, static _ => new Account());

        var updating = All.UpdateAsync("older", ForgetFirst, Fast, Cancellation);

        var failure = await Assert.ThrowsAsync<InvalidOperationException>(() => updating);
        Assert.Contains("ForgetUpdateAsync", failure.Message, StringComparison.Ordinal);

        Account ForgetFirst(Account account)
        {
            States.ForgetUpdateAsync("older", CancellationToken.None).GetAwaiter().GetResult();
            return Older(account);
        }
    }

    [Fact]
    public async Task An_index_with_too_many_results_to_sort_lists_all_its_states()
    {
        await Fill(20, static number => new Account { Age = 100 - number });
        var index = _cluster.Services.GetServices<StateIndex>().Single(static one => one.Name == "age");
        var range = IndexRange.Between(index, from: 90, before: null);
        var sources = _cluster.Services.GetRequiredService<IndexSources>();

        var sorted = await KeysOf(new IndexSelection(sources, index, range) { MaxSorted = 8 });
        var listed = await KeysOf(new IndexSelection(sources, index, range) { MaxSorted = 7 });

        Assert.Equal(Enumerable.Range(3, 8).Select(number => _cluster.KeyOf($"{number:D3}")), sorted);
        Assert.Equal(Enumerable.Range(3, 17).Select(number => _cluster.KeyOf($"{number:D3}")), listed);

        ValueTask<List<string>> KeysOf(IndexSelection selection) =>
            selection.Candidates(range.Keys, _cluster.KeyOf("002"), Cancellation).Select(static key => $"{key}").ToListAsync(Cancellation);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(0)]
    public async Task A_clear_takes_the_messages_of_its_grains_along_and_leaves_no_trace_of_them(int states)
    {
        _cluster.Options = static queues => (queues.QueueCount, queues.RetryTime) = (1, TimeSpan.FromMilliseconds(1));
        await _cluster.Redeploy(static silo => AccountCluster.AddIndexes(silo.UseGranaryReminderService()));
        var scheduler = _cluster.Services.GetRequiredService<GranaryScheduler>();
        var tomorrow = DateTimeOffset.UtcNow.AddDays(1);
        foreach (var key in (string[])["erased", "erased2"])
        {
            await _cluster.Grain<IMemberGrain>(key).Join(key, "shared");
            await _cluster.Stream<int>(key, MemberGrain.Implicit).OnNextAsync(1);
            await _cluster.Stream<int>(key, MemberGrain.Explicit).OnNextAsync(2);
            await scheduler.ScheduleAsync(_cluster.Stream<int>(key, MemberGrain.Implicit), 3, tomorrow, "a/b", Cancellation);
            await scheduler.ScheduleAsync(_cluster.Stream<int>(key, MemberGrain.Explicit), 4, tomorrow, id: null, Cancellation);
        }

        await scheduler.ScheduleAsync(_cluster.Stream<int>("shared", MemberGrain.Explicit), 5, tomorrow, id: null, Cancellation);
        await Eventually.Holds("all have failed", async () => (await _cluster.ListLetters()).Count == 4, Generous, Cancellation);
        await _cluster.AwaitEntries(0);
        Assert.Equal(2, await scheduler.CountAsync(MemberGrain.Explicit, "era", cancellationToken: Cancellation));

        var query = States.Of<List<string>>(_cluster.Grain<IMemberGrain>("erased").GetGrainId());
        await (states == 0 ? query.ClearAsync(cancellationToken: Cancellation) : Task.CompletedTask);
        var cleared = await query.ClearAsync(new() { IncludesMessages = true }, Cancellation);

        Assert.Equal((states, 0), (cleared.Counts.Changed, await query.CountAsync(Cancellation)));
        Assert.Equal(["erased2", "erased2"], (await _cluster.ListLetters()).Select(static letter => letter.StreamId.GetKeyAsString()));
        var items = await scheduler.ListAsync(cancellationToken: Cancellation).ToListAsync(Cancellation);
        var described = items.Select(static item => $"{item.GetItem<int>()} {item.StreamId.GetKeyAsString()} {item.Id}");
        Assert.Equal(["3 erased2 a/b", "4 erased2 ", "5 shared "], described.Order(StringComparer.Ordinal));
        Assert.Equal((6, 1), (await _cluster.CountKeys($"{Folder}due/"), await _cluster.CountKeys($"{Folder}reminders/")));

        // A queue's report of its failures follows them by a second.
        var reports = $"{Folder}failures/";
        Assert.DoesNotContain(await Traces(), text => !text.StartsWith(reports, StringComparison.Ordinal));
        await Eventually.Holds("no report names the grain", async () => await Traces() is [], Generous, Cancellation);

        async Task<List<string>> Traces()
        {
            var rest = await _cluster.Store.RangeAsync(KeyRange.Prefix(Folder), cancellationToken: Cancellation);
            var texts = rest.KeyValues.Select(static one => $"{one.Key} {one.Value}".Replace("erased2", "", StringComparison.Ordinal));
            return [.. texts.Where(static text => text.Contains("erased", StringComparison.Ordinal))];
        }
    }

    private static Account Older(Account account) => account with { Age = account.Age + 1000 };

    private Task Fill(int count, Func<int, Account> create) =>
        Task.WhenAll(Enumerable.Range(0, count).Select(number => _cluster.Save($"{number:D3}", create(number))));

    private ValueTask<List<int>> Ages() => All.Select(static found => found.State!.Age).ToListAsync(Cancellation);

    private sealed class Reports(Action onReport) : IProgress<ChangeCounts>
    {
        public ConcurrentQueue<ChangeCounts> Counts { get; } = new();

        public void Report(ChangeCounts value)
        {
            Counts.Enqueue(value);
            onReport();
        }
    }
}

public sealed class ChangesOnGranary(BothServers servers) : ChangeTests(servers, Product.Granary);

[Trait(Tier.Name, Tier.Full)]
[Needs(Need.Etcd)]
public sealed class ChangesOnEtcd(BothServers servers) : ChangeTests(servers, Product.Etcd);
