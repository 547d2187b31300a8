using Granary.Api.Calls;
using Granary.Api.Routing;
using Granary.Api.Services;
using Granary.Hosting.Configuration;
using Granary.Hosting.GrpcTransport;
using Granary.Protos;
using Grpc.Reflection;
using ServiceDescriptor = Google.Protobuf.Reflection.ServiceDescriptor;

namespace Granary.Api.Pipeline;

/// <summary>The gRPC services of this server.</summary>
internal static class EtcdServices
{
    /// <summary>The descriptors of all services that can be served.</summary>
    public static readonly IReadOnlyList<ServiceDescriptor> All =
    [
        KV.Descriptor,
        Protos.Watch.Descriptor,
        Protos.Lease.Descriptor,
        Protos.Concurrency.Lock.Descriptor,
        Protos.Concurrency.Election.Descriptor,
        Maintenance.Descriptor,
        Protos.Cluster.Descriptor,
        Protos.Auth.Descriptor,
        Grpc.Health.V1.Health.Descriptor,
        Grpc.Reflection.V1Alpha.ServerReflection.Descriptor,
        Grpc.Reflection.V1.ServerReflection.Descriptor,
    ];

    /// <summary>Adds the services and what they share.</summary>
    public static void AddEtcdServices(this IServiceCollection services)
    {
        services.AddSingleton<LocalMember>();
        services.AddSingleton<GrainRouter>();
        services.AddSingleton<ReadBarrier>();
        services.AddSingleton<LeaderCalls>();
        services.AddSingleton<Members>();
        services.AddSingleton<RequestSize>();
        services.AddSingleton<LongRunningCalls>();
        services.AddSingleton<CallErrors>();
        services.AddSingleton<Alarms>();
        services.AddSingleton<Quota>();
        services.AddSingleton<Keyspace>();
        services.AddSingleton<KvService>();
        services.AddSingleton<LeanMethods>();
        services.AddSingleton<WatchService>();
        services.AddSingleton<Watches>();
        services.AddSingleton<LeaseService>();
        services.AddSingleton<ContenderQueue>();
        services.AddSingleton<ConcurrencyErrors>();
        services.AddSingleton<LockService>();
        services.AddSingleton<ElectionService>();
        services.AddSingleton<SnapshotCall>();
        services.AddSingleton<MaintenanceService>();
        services.AddSingleton<ClusterService>();
        services.AddSingleton<AuthService>();
        services.AddSingleton(static _ => new ReflectionServiceImpl(All));
        services.AddSingleton(static _ => new ReflectionV1ServiceImpl(All));
    }

    /// <summary>Maps the services' endpoints.</summary>
    public static void MapEtcdServices(this IEndpointRouteBuilder app, ServerOptions options)
    {
        app.MapGrpcService<KvService>();
        app.MapGrpcService<WatchService>();
        app.MapGrpcService<LeaseService>();
        app.MapGrpcService<LockService>();
        app.MapGrpcService<ElectionService>();
        app.MapGrpcService<MaintenanceService>();
        app.MapGrpcService<ClusterService>();
        app.MapGrpcService<AuthService>();
        app.MapGrpcHealthChecksService();
        if (options.EnableGrpcReflection)
        {
            app.MapGrpcService<ReflectionServiceImpl>();
            app.MapGrpcService<ReflectionV1ServiceImpl>();
        }
    }
}
