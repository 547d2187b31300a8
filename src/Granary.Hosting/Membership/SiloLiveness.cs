using Granary.Hosting.Lifetime;
using Orleans.Configuration;

namespace Granary.Hosting.Membership;

/// <summary>Configures how soon Orleans declares a member's silo dead.</summary>
internal static class SiloLiveness
{
    private static readonly TimeSpan ProbeTimeout = TimeSpan.FromSeconds(2);

    // The leader and the location of its grains are known without Orleans, so nothing depends on how soon a silo is declared dead. Late is
    // better than early, because a silo that was only slow has to stop.
    public static void Configure(ISiloBuilder silo, ServerContext server)
    {
        silo.Configure<ClusterMembershipOptions>(static membership =>
        {
            membership.ProbeTimeout = ProbeTimeout;

            // By default, Orleans halves the timeout for a silo that has responded quickly.
            membership.MinProbeTimeout = ProbeTimeout;
            membership.NumMissedProbesLimit = 3;
            membership.NumVotesForDeathDeclaration = 1;
            membership.TableRefreshTimeout = TimeSpan.FromSeconds(10);
            membership.DefunctSiloExpiration = TimeSpan.FromHours(1);
            membership.DefunctSiloCleanupPeriod = TimeSpan.FromMinutes(10);
            membership.MaxJoinAttemptTime = TimeSpan.FromMinutes(1);

            // That time is measured by the joining silo's clock, which may be behind. Its stale entry is removed when it restarts.
            membership.EvictWhenMaxJoinAttemptTimeExceeded = false;

            // On PostgreSQL, these heartbeats show which processes are running.
            membership.IAmAliveTablePublishTimeout = TimeSpan.FromSeconds(0.5);
            membership.NumMissedTableIAmAliveLimit = 3;
        });
        silo.Services.AddSingleton<SiloLifecycleSubject>(
            services => ActivatorUtilities.CreateInstance<IndependentSiloLifecycle>(services, server.FailsOverGrains));
    }

    public static void ConfigureForRaft(ISiloBuilder silo, ServerContext server)
    {
        Configure(silo, server);
        silo.Configure<ClusterMembershipOptions>(static membership =>
        {
            // A member whose silo is declared dead restarts, which takes its vote away for a moment.
            membership.NumMissedProbesLimit = 8;

            // This table has no heartbeats, and reports every silo as alive at the time of the read.
            membership.IAmAliveTablePublishTimeout = TimeSpan.FromSeconds(30);
        });
        silo.Services.AddOptions<LoggerFilterOptions>().Configure<QuietSiloStop>(static (filters, quiet) => quiet.AddTo(filters));
        silo.Services.AddSingleton(new QuietSiloStop(server.Options.LogLevel));
    }
}
