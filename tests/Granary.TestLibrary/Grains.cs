using Orleans.EventSourcing;
#if REFACTORED
using Patron = Granary.TestLibrary.Lending.Account;
#endif

namespace Granary.TestLibrary;

internal interface IPatron : IGrainWithStringKey
{
    /// <summary>Adds to the balance, and describes the state.</summary>
    Task<string> Pay(int cents);
}

internal interface IAlarm : IGrainWithStringKey
{
    Task<int> Set(bool isNew);
}

internal interface IShelf : IGrainWithStringKey
{
    Task<int> Add(string title);
}

#if DECLARED
[GrainType("patron")]
#endif
#if CHANGED
internal sealed class ReaderGrain
#else
internal sealed class PatronGrain
#endif
    ([PersistentState("patron")] IPersistentState<Patron> patron,
#if CHANGED && !DECLARED
    [PersistentState("calls")] IPersistentState<int> visits) : Grain, IPatron
#else
    [PersistentState("visits")] IPersistentState<int> visits) : Grain, IPatron
#endif
{
    public async Task<string> Pay(int cents)
    {
        var old = patron.State;
#if REFACTORED
        patron.State = old with { Balance = old.Balance + cents, Branch = old.Branch ?? $"branch-{old.Balance}" };
        var text = $"{patron.State.Balance} {old.Loans[0].Book} {patron.State.Branch}";
#else
        old = patron.RecordExists
            ? old
            : new Patron { Loans = [new("Emma")], Topics = ["art"], Standing = Standing.Trusted, Phone = "555", Floor = "2" };
        patron.State = old with { Credit = old.Credit + cents };
        var text = $"{patron.State.Credit} {old.Loans[0].Title}";
#endif
        visits.State++;
        await Task.WhenAll(patron.WriteStateAsync(), visits.WriteStateAsync());
        return $"{text} {old.Topics.Single()} {old.Standing} {old.Floor} #{visits.State}";
    }
}

/// <summary>It has a reminder, and no state.</summary>
#if DECLARED
[GrainType("alarm")]
#endif
#if CHANGED
internal sealed class BellGrain
#else
internal sealed class AlarmGrain
#endif
    : Grain, IAlarm, IRemindable
{
    public async Task<int> Set(bool isNew)
    {
        if (isNew)
        {
            await this.RegisterOrUpdateReminder("closing", TimeSpan.FromDays(1), TimeSpan.FromDays(1));
        }

        return (await this.GetReminders()).Count;
    }

    public Task ReceiveReminder(string reminderName, TickStatus status) => Task.CompletedTask;
}

/// <summary>Orleans stores its state inside a class of its own.</summary>
internal sealed class ShelfGrain : JournaledGrain<ShelfGrain.Stock, string>, IShelf
{
    public async Task<int> Add(string title)
    {
        RaiseEvent(title);
        await ConfirmEvents();
#if REFACTORED
        return State.Volumes;
    }

    protected override void TransitionState(Stock state, string @event) => state.Volumes++;
#else
        return State.Books;
    }

    protected override void TransitionState(Stock state, string @event) => state.Books++;
#endif

    [GenerateSerializer]
    internal sealed class Stock
    {
        [Id(0)]
#if REFACTORED
        public int Volumes { get; set; }
#else
        public int Books { get; set; }
#endif
    }
}
