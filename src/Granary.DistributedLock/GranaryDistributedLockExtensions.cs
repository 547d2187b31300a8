using Granary.Client;
using Medallion.Threading;
using Microsoft.Extensions.DependencyInjection;

namespace Granary.DistributedLock;

/// <summary>Registers distributed locks that are stored in Granary or etcd.</summary>
public static class GranaryDistributedLockExtensions
{
    /// <summary>
    /// Registers an <see cref="IDistributedLockProvider"/> that uses the <see cref="IGranaryClient"/> registered by
    /// <c>AddGranaryClient</c>.
    /// </summary>
    /// <param name="services">The service collection.</param>
    /// <param name="timeToLive">
    /// How long a lock remains held after its holder crashes or disconnects, or null for
    /// <see cref="GranaryCoordination.DefaultTimeToLive"/>.
    /// </param>
    /// <example>
    /// <code>
    /// builder.Services.AddGranaryClient(options =&gt; options.Endpoints.Add("http://localhost:2379"));
    /// builder.Services.AddGranaryDistributedLocks();
    /// </code>
    /// </example>
    public static IServiceCollection AddGranaryDistributedLocks(this IServiceCollection services, TimeSpan? timeToLive = null)
    {
        ArgumentNullException.ThrowIfNull(services);
        return services.AddSingleton<IDistributedLockProvider>(services =>
            new GranaryDistributedSynchronizationProvider(services.GetRequiredService<IGranaryClient>(), timeToLive));
    }
}
