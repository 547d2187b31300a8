using System.Collections.Frozen;

namespace Granary.Server.Facade;

/// <summary>Gives each gRPC call to the method that its path names. No path has a pattern, so a table takes the place of ASP.NET's routing.</summary>
internal sealed class MethodTable
{
    private readonly FrozenDictionary<string, RouteEndpoint> _methods;

    /// <param name="services">Those of the server.</param>
    /// <param name="map">Maps the gRPC services.</param>
    public MethodTable(IServiceProvider services, Action<IEndpointRouteBuilder> map)
    {
        var routes = new Routes(services);
        map(routes);
        _methods = routes.DataSources.SelectMany(static source => source.Endpoints).Cast<RouteEndpoint>().ToFrozenDictionary(static method => method.RoutePattern.RawText!);
    }

    /// <summary>Serves a call that <see cref="UnknownMethods"/> has let through.</summary>
    public Task Serve(HttpContext context)
    {
        if (!HttpMethods.IsPost(context.Request.Method))
        {
            context.Response.StatusCode = StatusCodes.Status405MethodNotAllowed;
            context.Response.Headers.Allow = HttpMethods.Post;
            return Task.CompletedTask;
        }

        var method = _methods[context.Request.Path.Value!];

        // The call's span is named after it.
        context.SetEndpoint(method);
        return method.RequestDelegate!(context);
    }

    private sealed class Routes(IServiceProvider services) : IEndpointRouteBuilder
    {
        public IServiceProvider ServiceProvider => services;

        public ICollection<EndpointDataSource> DataSources { get; } = [];

        public IApplicationBuilder CreateApplicationBuilder() => new ApplicationBuilder(services);
    }
}
