using Orleans.Concurrency;
using Orleans.Streams;

namespace Granary.Orleans.Tests.Activations;

// The application of the model test. A seller publishes its sales, a register handles them, and an auditor keeps the register's receipts.
internal interface ISellerGrain : IGrainWithStringKey
{
    Task Sell(Sale sale);

    [AlwaysInterleave]
    Task SellInterleaving(Sale sale);

    IAsyncEnumerable<int> SellEnumerating(Sale sale);

    /// <summary>Writes, and returns how many of its reminders have yet to fire.</summary>
    Task<int> Settle();
}

internal enum SaleWay
{
    Call,
    Interleaving,
    Enumerating,
    Timer,
    InterleavingTimer,
    Reminder,
}

internal enum SaleEnd
{
    Writes,
    Defers,
    FailsFirst,
    FailsHalfway,
    FailsBeforeWrite,
    FailsAfterWrite,
}

[GenerateSerializer]
internal sealed record Sale(int Number, SaleWay Way, SaleEnd End, int Milliseconds, bool Migrates);

[GenerateSerializer]
internal sealed class SalesBook
{
    [Id(0)]
    public List<int> Numbers { get; set; } = [];

    /// <summary>The second half of each sale adds its number.</summary>
    [Id(1)]
    public long Total { get; set; }
}

[GenerateSerializer]
internal sealed class RegisterTape
{
    [Id(0)]
    public Guid Id { get; set; } = Guid.NewGuid();

    [Id(1)]
    public int Hash { get; set; }
}

[GenerateSerializer]
internal sealed class AuditLog
{
    [Id(0)]
    public List<string> Receipts { get; set; } = [];
}

internal sealed class SellerGrain(GranaryOutbox outbox) : Grain<SalesBook>, ISellerGrain, IRemindable
{
    public Task Sell(Sale sale)
    {
        var timer = new GrainTimerCreationOptions(TimeSpan.Zero, Timeout.InfiniteTimeSpan) { Interleave = sale.Way != SaleWay.Timer };
        return sale.Way switch
        {
            SaleWay.Timer or SaleWay.InterleavingTimer => Task.FromResult(this.RegisterGrainTimer(() => Book(sale), timer)),
            SaleWay.Reminder => this.RegisterOrUpdateReminder($"{sale.Number} {sale.End}", TimeSpan.Zero, TimeSpan.FromSeconds(1)),
            _ => Book(sale),
        };
    }

    public Task SellInterleaving(Sale sale) => Book(sale);

    public async IAsyncEnumerable<int> SellEnumerating(Sale sale)
    {
        yield return 0;
        await Book(sale);
        yield return 1;
    }

    public async Task ReceiveReminder(string reminderName, TickStatus status)
    {
        if (await this.GetReminder(reminderName) is { } reminder && reminderName.Split(' ') is [var number, var end])
        {
            await this.UnregisterReminder(reminder);
            await Book(new Sale(int.Parse(number, provider: null), SaleWay.Reminder, Enum.Parse<SaleEnd>(end), 1, Migrates: false));
        }
    }

    public async Task<int> Settle()
    {
        await WriteStateAsync();
        return (await this.GetReminders()).Count;
    }

    // It leaves its unsaved changes to a migration.
    public override Task OnDeactivateAsync(DeactivationReason reason, CancellationToken cancellationToken) =>
        reason.ReasonCode == DeactivationReasonCode.Migrating || outbox.Count == 0 ? Task.CompletedTask : WriteStateAsync();

    private async Task Book(Sale sale)
    {
        if (sale.Migrates)
        {
            MigrateOnIdle();
        }

        FailAt(SaleEnd.FailsFirst);
        State.Numbers.Add(sale.Number);
        var streams = this.GetStreamProvider(GranaryQueueStreams.ProviderName);
        outbox.Add(streams.GetStream<int>(RegisterGrain.Namespace, this.GetPrimaryKeyString()), sale.Number);
        await Task.Delay(sale.Milliseconds);
        FailAt(SaleEnd.FailsHalfway);
        State.Total += sale.Number;
        FailAt(SaleEnd.FailsBeforeWrite);
        if (sale.End != SaleEnd.Defers)
        {
            await WriteStateAsync();
        }

        FailAt(SaleEnd.FailsAfterWrite);

        void FailAt(SaleEnd end)
        {
            if (sale.End == end)
            {
                throw new IOException($"The sale {sale.Number} fails.");
            }
        }
    }
}

/// <summary>What it does with a sale depends on all earlier ones, and on whether its state exists.</summary>
[ImplicitStreamSubscription(Namespace)]
internal sealed class RegisterGrain([PersistentState("tape")] IPersistentState<RegisterTape> tape, GranaryOutbox outbox, Mishaps mishaps)
    : Grain, IGrainWithStringKey, IQueueHandler<int>
{
    public const string Namespace = "registers";

    /// <summary>Returns the hash after a sale. Null stands for a state that does not exist.</summary>
    public static int? Next(int? hash, int sale) => (sale % 7) switch
    {
        0 => null,
        1 or 2 => hash,
        _ => hash is null ? sale : unchecked((hash * 31) + sale),
    };

    public async Task HandleAsync(int item, StreamId stream)
    {
        await mishaps.Strike(this);
        var hash = Next(tape.RecordExists ? tape.State.Hash : null, item);
        tape.State.Hash = hash ?? tape.State.Hash;
        await mishaps.Strike(this);
        var streams = this.GetStreamProvider(GranaryQueueStreams.ProviderName);
        outbox.Add(streams.GetStream<string>(AuditorGrain.Namespace, this.GetPrimaryKeyString()), $"{item}: {hash}");
        if (hash is null && tape.RecordExists)
        {
            await tape.ClearStateAsync();
        }
        else if (hash is not null && item % 2 == 0)
        {
            await tape.WriteStateAsync();
        }

        await mishaps.Strike(this);
    }
}

[ImplicitStreamSubscription(Namespace)]
internal sealed class AuditorGrain(Mishaps mishaps) : Grain<AuditLog>, IGrainWithStringKey, IQueueHandler<string>
{
    public const string Namespace = "auditors";

    public Task HandleAsync(string item, StreamId stream)
    {
        State.Receipts.Add(item);
        return mishaps.Strike(this);
    }
}

/// <summary>What happens to the handlers of one silo at random.</summary>
internal sealed class Mishaps(int seed)
{
    private readonly Random _random = new(seed);

    public async Task Strike(IGrainBase grain)
    {
        int roll;
        lock (_random)
        {
            roll = _random.Next(300);
        }

        // Of the three failures, two meet a migration.
        if (roll is < 2 or 3)
        {
            grain.MigrateOnIdle();
        }

        if (roll < 30)
        {
            await Task.Delay(roll % 10);
        }

        if (roll < 3)
        {
            throw new IOException("A service is busy.");
        }
    }
}
