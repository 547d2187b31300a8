using Google.Protobuf;
using Granary.Api.Calls;
using Granary.Api.Identity;
using Granary.Api.Pipeline;
using Granary.Gateway;

namespace Granary.WebConsole;

/// <summary>Passes the console's own HTTP requests through the request pipeline, and reports their failures as the gateway does.</summary>
internal sealed class ConsoleCalls(RequestPipeline pipeline, Callers callers)
{
    /// <returns>The result; null if the call has failed, in which case its error response has been written.</returns>
    public async Task<T?> Run<T>(HttpContext http, IMessage? request, MethodRules rules, Func<CallContext, ValueTask<T>> serve)
        where T : class
    {
        using var call = new JsonCall(http.Request.PathBase + http.Request.Path, http, http.Request.Headers[CallContext.TokenKey].FirstOrDefault(), TimeSpan.Zero, http.RequestAborted);
        var (result, failure) = await pipeline.Custom(call, request, rules, () => serve(call));
        if (failure is not null)
        {
            await GatewayErrors.Write(http.Response, failure.Error.Code, failure.Error.Text);
        }

        return result;
    }

    /// <summary>Checks that the caller has the root role.</summary>
    /// <param name="http">The request.</param>
    /// <param name="onDenied">Runs before the error response is written.</param>
    /// <returns>The call; null if it was denied, in which case its error response has been written.</returns>
    public Task<CallContext?> RequireAdmin(HttpContext http, Action? onDenied = null) => Run<CallContext>(http, request: null, MethodRules.OnLearner, call =>
    {
        try
        {
            callers.Admin(call);
            return new(call);
        }
        catch
        {
            onDenied?.Invoke();
            throw;
        }
    });
}
