using System.IO.Pipelines;
using Granary.Gateway.Json;
using Granary.Hosting.GrpcTransport;
using Microsoft.AspNetCore.Http.Features;

namespace Granary.Gateway;

/// <summary>The gRPC request that a gateway's call makes: as if a client had sent it, but within the process.</summary>
internal sealed class InnerRequest : IRequestBodyPipeFeature, IHttpRequestLifetimeFeature, IHttpResetFeature, IDisposable
{
    private const string MetadataPrefix = "Grpc-Metadata-";
    private const string TimeoutHeader = "grpc-timeout";

    private readonly CancellationTokenSource _aborted;

    private InnerRequest(PipeReader body, CancellationToken outerAborted)
    {
        Reader = body;
        _aborted = CancellationTokenSource.CreateLinkedTokenSource(outerAborted);
        RequestAborted = _aborted.Token;
    }

    public PipeReader Reader { get; }

    public CancellationToken RequestAborted { get; set; }

    public void Abort() => _aborted.Cancel();

    public void Reset(int errorCode) => _aborted.Cancel();

    public void Dispose() => _aborted.Dispose();

    /// <summary>Makes the inner context of a call.</summary>
    /// <param name="outer">The HTTP request.</param>
    /// <param name="grpcPath">The method.</param>
    /// <param name="body">The framed messages.</param>
    /// <param name="response">Receives the method's response.</param>
    /// <exception cref="MalformedJsonException">The client's timeout header is malformed.</exception>
    public static (HttpContext Context, InnerRequest Request) Create(HttpContext outer, string grpcPath, PipeReader body, InnerResponse response)
    {
        var request = new InnerRequest(body, outer.RequestAborted);
        var features = new FeatureCollection();
        features.Set<IHttpRequestFeature>(new HttpRequestFeature
        {
            Method = HttpMethods.Post,
            Path = grpcPath,
            Protocol = HttpProtocol.Http2,
            Scheme = outer.Request.Scheme,
            Headers = Headers(outer.Request.Headers),
        });
        features.Set<IRequestBodyPipeFeature>(request);
        features.Set<IHttpRequestLifetimeFeature>(request);
        features.Set<IHttpResetFeature>(request);
        features.Set<IHttpResponseFeature>(response);
        features.Set<IHttpResponseBodyFeature>(response);
        features.Set<IHttpResponseTrailersFeature>(response);
        features.Set<IServiceProvidersFeature>(new ServiceProvidersFeature { RequestServices = outer.RequestServices });
        features.Set(outer.Features.Get<IHttpConnectionFeature>());
        return (new DefaultHttpContext(features), request);
    }

    private static HeaderDictionary Headers(IHeaderDictionary outer)
    {
        var headers = new HeaderDictionary { ["content-type"] = CallStatus.ContentType, ["te"] = "trailers" };
        foreach (var (name, value) in outer)
        {
            if (name.StartsWith(MetadataPrefix, StringComparison.OrdinalIgnoreCase) && name.Length > MetadataPrefix.Length)
            {
                // The client may not set gRPC's protocol headers.
                if (name[MetadataPrefix.Length..].ToLowerInvariant() is "content-type" or "te" or ['g', 'r', 'p', 'c', '-', ..])
                {
                    continue;
                }

                headers[name[MetadataPrefix.Length..]] = value;
            }
            else if (name.Equals("Authorization", StringComparison.OrdinalIgnoreCase))
            {
                headers[name] = value;
            }
            else if (name.Equals(TimeoutHeader, StringComparison.OrdinalIgnoreCase))
            {
                headers[TimeoutHeader] = GrpcTimeout.TryParse(value, out _) ? value : throw new MalformedJsonException($"invalid grpc-timeout: {value}");
            }
        }

        return headers;
    }
}
