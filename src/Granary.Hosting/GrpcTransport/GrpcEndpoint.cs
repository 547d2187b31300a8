using System.Collections.Frozen;
using System.Diagnostics;
using Granary.Api.Calls;
using Granary.Api.Metrics;
using Granary.Api.Pipeline;
using Granary.Settings;
using Grpc.AspNetCore.Server.Model;
using Grpc.Core;
using Grpc.Reflection;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Granary.Hosting.GrpcTransport;

/// <summary>Dispatches each gRPC request by its path. No path has a pattern, so a table replaces ASP.NET's routing.</summary>
internal sealed class GrpcEndpoint
{
    // The methods that clients call most.
    private static readonly string[] LeanPaths = ["/etcdserverpb.KV/Range", "/etcdserverpb.KV/Put", "/etcdserverpb.KV/Txn"];

    private readonly IServiceProvider _services;
    private readonly RpcMetrics _metrics;
    private readonly FrozenDictionary<string, (RouteEndpoint Endpoint, RequestDelegate Serve)> _routes;

    public GrpcEndpoint(IServiceProvider services, RpcMethods methods, RequestPipeline pipeline, RpcMetrics metrics, ServerOptions options)
    {
        _services = services;
        _metrics = metrics;
        var routes = new Routes(services);
        routes.MapGrpcService<GrpcAdapter>();
        routes.MapGrpcHealthChecksService();
        if (options.EnableGrpcReflection)
        {
            routes.MapGrpcService<ReflectionServiceImpl>();
            routes.MapGrpcService<ReflectionV1ServiceImpl>();
        }

        _routes = routes.DataSources.SelectMany(static source => source.Endpoints).Cast<RouteEndpoint>().ToFrozenDictionary(
            static endpoint => endpoint.RoutePattern.RawText!,
            endpoint => (endpoint, HandlerOf(endpoint.RoutePattern.RawText!, methods, pipeline)));
    }

    public static void Register(IServiceCollection services, int maxMessageBytes)
    {
        services.AddSingleton<GrpcEndpoint>();
        services.AddSingleton<GrpcAdapter>();
        services.AddSingleton<IServiceMethodProvider<GrpcAdapter>>(static provider => provider.GetRequiredService<GrpcAdapter>());
        services.AddSingleton(static _ => new ReflectionServiceImpl(EtcdServices.All));
        services.AddSingleton(static _ => new ReflectionV1ServiceImpl(EtcdServices.All));
        services.AddGrpc(grpc =>
        {
            grpc.MaxReceiveMessageSize = maxMessageBytes;
            grpc.MaxSendMessageSize = null;
            grpc.EnableDetailedErrors = false;

            // Serve responds to them with etcd's messages.
            grpc.IgnoreUnknownServices = true;
        });
        services.AddGrpcHealthChecks(static health => health.UseHealthChecksCache = false).AddCheck<Health.ReadinessHealthCheck>("readiness", HealthStatus.Unhealthy);
    }

    public Task Serve(HttpContext http)
    {
        var path = http.Request.Path.Value!;
        if (!_routes.TryGetValue(path, out var route))
        {
            CallStatus.Write(http, StatusCode.Unimplemented, WhyUnknown(path));
            return Task.CompletedTask;
        }

        // The call's span is named after it.
        http.SetEndpoint(route.Endpoint);
        if (!HttpMethods.IsPost(http.Request.Method))
        {
            http.Response.StatusCode = StatusCodes.Status405MethodNotAllowed;
            http.Response.Headers.Allow = HttpMethods.Post;
            return Task.CompletedTask;
        }

        // No service is scoped to a call, so this avoids creating a scope.
        http.RequestServices = _services;
        return route.Serve(http);
    }

    private RequestDelegate HandlerOf(string path, RpcMethods methods, RequestPipeline pipeline)
    {
        if (LeanPaths.Contains(path))
        {
            return new LeanMethod(methods[path], pipeline, _metrics, ServeApi).Serve;
        }

        return methods.All.Any(method => method.Path == path) ? ServeApi : ServeStandard;
    }

    private async Task ServeApi(HttpContext http)
    {
        var start = Stopwatch.GetTimestamp();
        await http.GetEndpoint()!.RequestDelegate!(http);
        if (http.Features.Get<GrpcCall>() is { } call)
        {
            await (call.Body?.Send(http) ?? Task.CompletedTask);
        }
        else
        {
            // The library has rejected the message, so the pipeline has not counted the call.
            _metrics.CountEnd(CountStart(http), StatusOf(http), start);
        }
    }

    // Health checks and reflection, which their libraries serve.
    private async Task ServeStandard(HttpContext http)
    {
        var start = Stopwatch.GetTimestamp();
        var counters = CountStart(http);
        try
        {
            await http.GetEndpoint()!.RequestDelegate!(http);
        }
        finally
        {
            _metrics.CountEnd(counters, StatusOf(http), start);
        }
    }

    private RpcMethodMetrics CountStart(HttpContext http) => _metrics.CountStart(http.Request.Path.Value!, http.Request.Headers[CallContext.ClientVersionKey].FirstOrDefault())!;

    private static StatusCode StatusOf(HttpContext http) =>
        LibraryStatuses.Translate(CallStatus.FieldsOf(http))
        ?? (http.RequestAborted.IsCancellationRequested ? StatusCode.Cancelled : StatusCode.Unknown);

    private string WhyUnknown(string path)
    {
        var slash = path.LastIndexOf('/');
        if (slash <= 0)
        {
            return $"malformed method name: \"{path}\"";
        }

        var service = path[1..slash];
        var prefix = path[..(slash + 1)];
        return _routes.Keys.Any(known => known.StartsWith(prefix, StringComparison.Ordinal))
            ? $"unknown method {path[prefix.Length..]} for service {service}"
            : $"unknown service {service}";
    }

    private sealed class Routes(IServiceProvider services) : IEndpointRouteBuilder
    {
        public IServiceProvider ServiceProvider => services;

        public ICollection<EndpointDataSource> DataSources { get; } = [];

        public IApplicationBuilder CreateApplicationBuilder() => new ApplicationBuilder(services);
    }
}
