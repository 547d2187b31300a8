using System.Runtime.CompilerServices;
using Granary.Hosting.Internals;
using Microsoft.AspNetCore.Connections;
using Orleans.Configuration;

namespace Granary.Hosting.Membership;

/// <summary>Keeps a connection open that was opened for a crashed silo, and has reached its successor at the same port.</summary>
/// <remarks>
/// Orleans registers such a connection for both silos. Ten seconds after the death of the first, it closes all connections of that silo,
/// and loses the successor's calls that are in flight. Refusing the connection would also lose calls, because the successor uses it as soon
/// as it has read the preamble. So this removes only the dead silo's registration, for which Orleans has no public API.
/// </remarks>
internal static partial class SuccessorConnections
{
    private const string Connection = OrleansInternals.ConnectionType;
    private const string ConnectionManager = OrleansInternals.ConnectionManagerType;
    private const string SiloConnection = OrleansInternals.SiloConnectionType;

    // The removal is repeated for those ten seconds, because Orleans can register the connection after the death.
    private const int Removals = 20;

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(500);

    public static void AddTo(IServiceCollection services)
    {
        if (OrleansInternals.ConnectionRegistry.Check(services))
        {
            services.Configure<SiloConnectionOptions>(static silos => silos.ConfigureSiloOutboundConnection(
                static builder => builder.Use(next => context => Serve(context, next, builder.ApplicationServices))));
        }
    }

    private static async Task Serve(ConnectionContext context, ConnectionDelegate next, IServiceProvider services)
    {
        var connection = context.Features[Type.GetType(Connection, throwOnError: true)!];
        if (connection is null)
        {
            // No probe can tell whether Orleans adds this feature.
            OrleansInternals.ConnectionRegistry.Report(isFound: false, services.GetRequiredService<ILoggerFactory>());
            await next(context);
            return;
        }

        var dialed = RemoteSilo(connection);
        var serving = next(context);

        // The other silo's preamble replaces the address.
        await Task.WhenAny(serving, Initialized(connection));
        if (!RemoteSilo(connection).Equals(dialed))
        {
            await UnregisterAfterDeath(dialed, connection, serving, services);
        }

        await serving;
    }

    private static async Task UnregisterAfterDeath(SiloAddress dialed, object connection, Task serving, IServiceProvider services)
    {
        var silos = services.GetRequiredService<ISiloStatusOracle>();
        var manager = services.GetRequiredService(Type.GetType(ConnectionManager, throwOnError: true)!);
        var logger = services.GetRequiredService<ILoggerFactory>().CreateLogger(typeof(SuccessorConnections));
        var removals = 0;
        while (removals < Removals)
        {
            await serving.WaitAsync(PollInterval).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (serving.IsCompleted)
            {
                return;
            }

            // While the silo counts as alive, Orleans would dial it again.
            if (silos.IsDeadSilo(dialed))
            {
                Unregister(manager, dialed, connection, failure: null);
                if (++removals == 1)
                {
                    LogKept(logger, dialed);
                }
            }
        }
    }

    [UnsafeAccessor(UnsafeAccessorKind.Method, Name = "get_RemoteSiloAddress")]
    private static extern SiloAddress RemoteSilo([UnsafeAccessorType(SiloConnection)] object connection);

    [UnsafeAccessor(UnsafeAccessorKind.Method, Name = "get_Initialized")]
    private static extern Task Initialized([UnsafeAccessorType(Connection)] object connection);

    // Despite its name, the method does not close the connection.
    [UnsafeAccessor(UnsafeAccessorKind.Method, Name = "OnConnectionTerminated")]
    private static extern void Unregister(
        [UnsafeAccessorType(ConnectionManager)] object manager,
        SiloAddress silo,
        [UnsafeAccessorType(Connection)] object connection,
        Exception? failure);

    [LoggerMessage(1, LogLevel.Debug, "A connection to the dead silo {Silo} has reached its successor, and stays open.")]
    private static partial void LogKept(ILogger logger, SiloAddress silo);
}
