using Granary.TestBank.Loans;
using Granary.TestBank.Payments;
using Granary.TestBank.Sessions;
using Granary.TestBank.Shapes;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Granary.TestBank;

/// <summary>A web application with <c>UseGranary()</c>. Tests start it and call it as they do the shop.</summary>
internal static class Bank
{
    /// <summary>The chunk size. It is small, so that a state in chunks fits into a fixture.</summary>
    private const int PieceBytes = 16 << 10;

    public static async Task<int> Main(string[] args)
    {
        var builder = WebApplication.CreateBuilder([.. SettingsOf(args)]);
        var settings = builder.Configuration;
        builder.Logging.SetMinimumLevel(LogLevel.Warning);
        if (settings.GetValue<int?>("BANK_YEAR") is { } year)
        {
            builder.Services.AddSingleton<TimeProvider>(new BankClock(year));

            // Orleans takes a silo's generation from the real time, and would declare it dead as too old.
            builder.Services.AddKeyedSingleton(TimeProviderNames.Membership, TimeProvider.System);
        }

        builder.UseOrleans(static silo =>
        {
            silo.AddGranaryGrainStorageAsDefault(static storage => storage.PieceBytes = PieceBytes).UseGranary();
            SessionApi.AddExpiry(silo);
            LoanApi.AddIndexes(silo);
        });

        await using var app = builder.Build();
        app.Use(ReportFailure);
        PaymentApi.Map(app);
        SessionApi.Map(app);
        LoanApi.Map(app);
        ShapeApi.Map(app);
        app.Lifetime.ApplicationStarted.Register(static () => Console.WriteLine("The bank is ready to serve client requests."));
        await app.RunAsync(settings["SHOP_URL"]);
        return Environment.ExitCode;
    }

    private static async Task ReportFailure(HttpContext context, RequestDelegate next)
    {
        try
        {
            await next(context);
        }
        catch (Exception exception)
        {
            var cause = exception.GetBaseException();
            context.Response.StatusCode = StatusCodes.Status500InternalServerError;
            await context.Response.WriteAsync($"{cause.GetType().Name}: {cause.Message}");
        }
    }

    // The server's flags become the section Granary. The first argument is the server's command.
    private static IEnumerable<string> SettingsOf(string[] args) => args.Skip(1)
        .SelectMany(static argument => argument.StartsWith('-') ? argument.Split('=', 2) : [argument])
        .Chunk(2)
        .Select(static flag => $"--Granary:{flag[0].TrimStart('-')}={flag[1]}");
}
