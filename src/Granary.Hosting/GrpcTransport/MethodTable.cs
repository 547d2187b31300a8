using System.Collections.Frozen;
using Grpc.Core;

namespace Granary.Hosting.GrpcTransport;

/// <summary>Dispatches each gRPC call by its path. No path has a pattern, so a table replaces ASP.NET's routing.</summary>
internal sealed class MethodTable
{
    private readonly FrozenDictionary<string, RouteEndpoint> _methods;

    /// <param name="services">The server's services.</param>
    /// <param name="map">Maps the gRPC services.</param>
    public MethodTable(IServiceProvider services, Action<IEndpointRouteBuilder> map)
    {
        var routes = new Routes(services);
        map(routes);
        var lean = services.GetRequiredService<LeanMethods>();
        _methods = routes.DataSources.SelectMany(static source => source.Endpoints).Cast<RouteEndpoint>().ToFrozenDictionary(
            static method => method.RoutePattern.RawText!,
            method => new RouteEndpoint(
                lean.InFrontOf(method.RoutePattern.RawText!, method.RequestDelegate!), method.RoutePattern, method.Order, method.Metadata, method.DisplayName));
    }

    /// <summary>Resolves the method of a call and continues the pipeline. An unknown method gets etcd's error before any later middleware runs.</summary>
    public Task Find(HttpContext context, RequestDelegate next)
    {
        var path = context.Request.Path.Value!;
        if (!_methods.TryGetValue(path, out var method))
        {
            CallStatus.Write(context, StatusCode.Unimplemented, WhyUnknown(path));
            return Task.CompletedTask;
        }

        // The call's span is named after it.
        context.SetEndpoint(method);
        return next(context);
    }

    /// <summary>Serves a call by the method that <see cref="Find"/> has found.</summary>
    public static Task Serve(HttpContext context)
    {
        if (!HttpMethods.IsPost(context.Request.Method))
        {
            context.Response.StatusCode = StatusCodes.Status405MethodNotAllowed;
            context.Response.Headers.Allow = HttpMethods.Post;
            return Task.CompletedTask;
        }

        return context.GetEndpoint()!.RequestDelegate!(context);
    }

    private string WhyUnknown(string path)
    {
        var slash = path.LastIndexOf('/');
        if (slash <= 0)
        {
            return $"malformed method name: \"{path}\"";
        }

        var (service, prefix) = (path[1..slash], path[..(slash + 1)]);
        return _methods.Keys.Any(known => known.StartsWith(prefix, StringComparison.Ordinal))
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
