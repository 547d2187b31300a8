using Microsoft.Extensions.DependencyInjection;
using Orleans.Streams;

namespace Granary.TestBank.Payments;

/// <summary>Publishes and schedules payments, and shows what their handlers have booked.</summary>
internal static class PaymentApi
{
    public static void Map(WebApplication app)
    {
        var orleans = app.Services.GetRequiredService<IClusterClient>();
        app.MapPost("/pay/{account}/{text}", (string account, string text) => Payments(account).OnNextAsync(new Payment(text)));
        app.MapPost("/pay-batch/{account}/{texts}", PayBatch);
        app.MapPost("/subscribe-audit/{account}", (string account) => orleans.GetGrain<IAuditGrain>(account).Subscribe());
        app.MapPost("/account/{account}", (string account) => Account(account).Entries());
        app.MapPost("/receipts/{account}", (string account) => orleans.GetGrain<IReceiptsGrain>(account).Entries());
        app.MapPost("/audit/{account}", (string account) => orleans.GetGrain<IAuditGrain>(account).Entries());
        app.MapPost("/schedule/{account}/{text}/{year}", Schedule);
        app.MapPost("/cancel/{account}", Cancel);
        app.MapPost("/outbox-schedule/{account}/{text}/{year}", ScheduleThroughOutbox);
        app.MapPost("/outbox-cancel/{account}", (string account, string id) => Account(account).Cancel(id));

        Task PayBatch(string account, string texts)
        {
            var payments = texts.Split(',').Select(static text => new Payment(text)).ToList();
            return Payments(account).OnNextBatchAsync(payments);
        }

        Task Schedule(string account, string text, int year, string? id, GranaryScheduler scheduler) =>
            scheduler.ScheduleAsync(Payments(account), new Payment(text), BankClock.StartOf(year), id);

        Task<bool> Cancel(string account, string id, GranaryScheduler scheduler) => scheduler.CancelAsync(Payments(account), id);

        Task ScheduleThroughOutbox(string account, string text, int year, string? id) =>
            Account(account).Schedule(new Payment(text), BankClock.StartOf(year), id);

        IAccountGrain Account(string account) => orleans.GetGrain<IAccountGrain>(account);

        IAsyncStream<Payment> Payments(string account) =>
            Payment.StreamOf(orleans.GetStreamProvider(GranaryQueueStreams.ProviderName), account);
    }
}
