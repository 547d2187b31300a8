using Grpc.Core;
using Grpc.Reflection.V1Alpha;

namespace Granary.Server.Tests.Pipeline;

/// <summary>Tools without the .proto files can ask the server for them.</summary>
public sealed class ReflectionTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Reflection_lists_the_services_and_describes_the_kv_service()
    {
        await using var server = await InProcessServer.Start(Cancellation);
        var reflection = new ServerReflection.ServerReflectionClient(server.Channel);
        var listed = await Invoke(reflection, new ServerReflectionRequest { ListServices = "*" });
        Assert.Superset(
            new HashSet<string> { "etcdserverpb.KV", "etcdserverpb.Maintenance", "etcdserverpb.Cluster", "grpc.health.v1.Health" },
            listed.ListServicesResponse.Service.Select(service => service.Name).ToHashSet());

        var file = await Invoke(reflection, new ServerReflectionRequest { FileContainingSymbol = "etcdserverpb.KV" });
        Assert.NotEmpty(file.FileDescriptorResponse.FileDescriptorProto);
    }

    [Fact]
    public async Task Reflection_can_be_disabled()
    {
        await using var server = await InProcessServer.Start(Cancellation, static options => options with { EnableGrpcReflection = false });
        var reflection = new ServerReflection.ServerReflectionClient(server.Channel);

        // The call is refused before its first request, so a write to it could end as cancelled.
        using var call = reflection.ServerReflectionInfo(cancellationToken: Cancellation);
        var refused = await Assert.ThrowsAsync<RpcException>(() => call.ResponseStream.MoveNext(Cancellation));
        Assert.Equal((StatusCode.Unimplemented, "unknown service grpc.reflection.v1alpha.ServerReflection"), (refused.StatusCode, refused.Status.Detail));
    }

    private static async Task<ServerReflectionResponse> Invoke(
        ServerReflection.ServerReflectionClient reflection, ServerReflectionRequest request)
    {
        using var call = reflection.ServerReflectionInfo(cancellationToken: Cancellation);
        await call.RequestStream.WriteAsync(request, Cancellation);
        await call.RequestStream.CompleteAsync();
        Assert.True(await call.ResponseStream.MoveNext(Cancellation));
        return call.ResponseStream.Current;
    }
}
