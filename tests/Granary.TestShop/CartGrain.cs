using System.Security.Cryptography;
using Granary.Client;

namespace Granary.TestShop;

internal sealed class CartGrain([PersistentState("cart")] IPersistentState<CartState> cart, IGranaryClient store, ILocalSiloDetails silo)
    : Grain, ICartGrain, IRemindable
{
    public static readonly TimeSpan ReminderPeriod = TimeSpan.FromSeconds(1);

    private bool _hasUnsavedItems;

    public async Task<long> Add()
    {
        cart.State.Items++;
        try
        {
            await cart.WriteStateAsync();
        }
        catch
        {
            DeactivateOnIdle();
            throw;
        }

        return cart.State.Items;
    }

    public Task<string> AddUnsaved()
    {
        cart.State.Items++;
        _hasUnsavedItems = true;
        return Task.FromResult(silo.Name);
    }

    public Task<long> Count() => Task.FromResult(cart.State.Items);

    public async Task<long> Clear()
    {
        await cart.ClearStateAsync();
        return cart.State.Items;
    }

    public Task<long> Attach()
    {
        cart.State.Attachment = RandomNumberGenerator.GetBytes(10_000);
        return Add();
    }

    public async Task<string> Remind() => (await this.RegisterOrUpdateReminder("tick", TimeSpan.Zero, ReminderPeriod)).ReminderName;

    public async Task<string> Describe()
    {
        var hash = Convert.ToHexStringLower(SHA256.HashData(cart.State.Attachment));
        var reminders = (await this.GetReminders()).Select(static reminder => reminder.ReminderName);
        return $"{this.GetPrimaryKeyString()}: {cart.State.Items} items, attachment {hash}, reminders [{string.Join(' ', reminders)}]";
    }

    public Task ReceiveReminder(string reminderName, TickStatus status) => store.PutAsync($"ticks/{this.GetPrimaryKeyString()}", "");

    public override Task OnDeactivateAsync(DeactivationReason reason, CancellationToken cancellationToken) =>
        _hasUnsavedItems ? cart.WriteStateAsync(cancellationToken) : Task.CompletedTask;
}

[GenerateSerializer]
internal sealed class CartState
{
    [Id(0)]
    public long Items { get; set; }

    [Id(1)]
    public byte[] Attachment { get; set; } = [];
}
