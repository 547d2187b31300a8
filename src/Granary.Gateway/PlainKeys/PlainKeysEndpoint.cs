using Granary.Api;
using Granary.Api.Identity;
using Granary.Api.Pipeline;
using Granary.Mvcc.Errors;
using Granary.Protos;
using Granary.Storage.Replicas;
using Granary.Storage.Stores.Memory;

namespace Granary.Gateway.PlainKeys;

/// <summary>The adapter for plain HTTP: GET, PUT and DELETE on /kv/KEY with raw bodies, and their OpenAPI document.</summary>
internal sealed class PlainKeysEndpoint(RpcMethods methods, RequestPipeline pipeline, Replica replica, Callers callers, ApiOptions options)
{
    public const string DocumentPath = "/openapi.json";

    private readonly BasicLogins _logins = new(replica, callers);

    public static bool Owns(string path) => path.StartsWith(KeyRequest.PathPrefix, StringComparison.Ordinal);

    public static async Task ServeDocument(HttpContext http)
    {
        if (await PlainText.IsGet(http))
        {
            using var document = new StreamReader(typeof(PlainKeysEndpoint).Assembly.GetManifestResourceStream("openapi.json")!);
            await PlainText.Write(http, await document.ReadToEndAsync(http.RequestAborted), GatewayErrors.JsonType);
        }
    }

    public async Task Serve(HttpContext http)
    {
        KeyResponses.Protect(http.Response);
        try
        {
            await Dispatch(http);
        }
        catch (Exception exception) when (http.RequestAborted.IsCancellationRequested && exception is EtcdException or OperationCanceledException or IOException)
        {
            // The client has disconnected.
        }
        catch (EtcdException exception)
        {
            await (http.Response.HasStarted ? EventStream.WriteError(http.Response, exception.Error) : KeyResponses.WriteError(http, exception.Error));
        }
    }

    private async Task Dispatch(HttpContext http)
    {
        var method = http.Request.Method;
        if (method is not ("GET" or "HEAD" or "PUT" or "DELETE"))
        {
            http.Response.Headers.Allow = "GET, HEAD, PUT, DELETE";
            throw new EtcdException(KeyErrors.MethodNotAllowed);
        }

        var (request, calls) = (new KeyRequest(http), new KeyCalls(http, methods, pipeline));
        calls.Token = JsonCall.BearerToken(http.Request)
            ?? await _logins.TokenFor(http.Request, login => calls.Unary<AuthenticateResponse>("Auth/Authenticate", login));
        await (method switch
        {
            "PUT" => new KeyWrites(http, request, calls).Put(options.MaxRequestBytes),
            "DELETE" => new KeyWrites(http, request, calls).Delete(),
            "GET" when request.Flag("watch") => new KeyReads(http, request, calls).Watch(replica),
            _ when request.Flag("prefix") => new KeyReads(http, request, calls).List(),
            _ => new KeyReads(http, request, calls).Get(reusesRevisions: replica.State.IsRestored || replica.Store is MemoryStore),
        });
    }
}
