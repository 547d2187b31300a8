using Granary.Protos;
using ServiceDescriptor = Google.Protobuf.Reflection.ServiceDescriptor;

namespace Granary.Api.Pipeline;

/// <summary>The gRPC services of this server.</summary>
internal static class EtcdServices
{
    /// <summary>etcd's services and Granary's own, followed by gRPC's standard ones for health and reflection, which the gRPC libraries implement.</summary>
    public static readonly IReadOnlyList<ServiceDescriptor> All =
    [
        KV.Descriptor,
        Watch.Descriptor,
        Lease.Descriptor,
        Protos.Concurrency.Lock.Descriptor,
        Protos.Concurrency.Election.Descriptor,
        Maintenance.Descriptor,
        Cluster.Descriptor,
        Auth.Descriptor,
        Protos.Admin.KeyspaceAdmin.Descriptor,
        Protos.Admin.BackupAdmin.Descriptor,
        Protos.Admin.StreamAdmin.Descriptor,
        Protos.Admin.StoreAdmin.Descriptor,
        Protos.Admin.Identities.Descriptor,
        Grpc.Health.V1.Health.Descriptor,
        Grpc.Reflection.V1Alpha.ServerReflection.Descriptor,
        Grpc.Reflection.V1.ServerReflection.Descriptor,
    ];
}
