using Granary.Client;
using Granary.Orleans.Server.Stores;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using OpenTelemetry.Metrics;
using OpenTelemetry.Trace;
using Orleans.Diagnostics;

namespace Granary.Orleans.Server.Silos;

/// <summary>Adds the store to the application's health checks, and to its OpenTelemetry if it has that.</summary>
internal static class Observability
{
    private const string CheckName = "granary";

    public static void AddTo(ISiloBuilder silo)
    {
        var services = silo.Services;
        services.AddHealthChecks().AddCheck<ErasureHealthCheck>(ErasureHealthCheck.Name);
        services.PostConfigure<HealthCheckServiceOptions>(AddCheck);
        services.ConfigureOpenTelemetryMeterProvider(static meters => meters.AddMeter("Granary.*"));
        services.ConfigureOpenTelemetryTracerProvider(
            static traces => traces.AddSource("Granary", "Granary.*", ActivitySources.ApplicationGrainActivitySourceName));

        // Orleans' filters carry a trace into grains. The application may add them too, also later, and would get each span twice.
        var first = services.Count;
        silo.AddActivityPropagation();
        for (var i = first; i < services.Count; i++)
        {
            if (services[i] is { ImplementationType: { } filter, ServiceType: var kind } && kind.IsAssignableFrom(typeof(NoFilter)))
            {
                services[i] = ServiceDescriptor.Singleton(kind, provider => CreateIfNeeded(filter, services, provider));
            }
        }
    }

    private static object CreateIfNeeded(Type filter, IServiceCollection services, IServiceProvider provider)
    {
        var isNeeded = services.Any(static service => service.ServiceType == typeof(TracerProvider))
            && !services.Any(service => service.ImplementationType == filter);
        return isNeeded ? ActivatorUtilities.CreateInstance(provider, filter) : new NoFilter();
    }

    private static void AddCheck(HealthCheckServiceOptions health)
    {
        if (!health.Registrations.Any(static check => check.Name.Equals(CheckName, StringComparison.OrdinalIgnoreCase)))
        {
            health.Registrations.Add(new HealthCheckRegistration(CheckName, CreateCheck, failureStatus: null, ["ready"]));
        }
    }

    private static StoreHealthCheck CreateCheck(IServiceProvider services) => new(
        services.GetRequiredService<ApplicationStore>().Routes, new GranaryHealthCheck(services.GetRequiredService<IGranaryClient>()));

    // An instance whose replica does not serve is not ready, or a rolling deployment would stop the rest of the majority.
    private sealed class StoreHealthCheck(CallRoutes routes, IHealthCheck store) : IHealthCheck
    {
        public async Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken = default)
        {
            var result = await store.CheckHealthAsync(context, cancellationToken);
            return routes.Current.Silo is { } silo
                ? new(context.Registration.FailureStatus, $"This instance's replica does not serve. Its calls go through {silo.Endpoint}.")
                : result;
        }
    }

    private sealed class NoFilter : IIncomingGrainCallFilter, IOutgoingGrainCallFilter
    {
        public Task Invoke(IIncomingGrainCallContext context) => context.Invoke();

        public Task Invoke(IOutgoingGrainCallContext context) => context.Invoke();
    }
}
