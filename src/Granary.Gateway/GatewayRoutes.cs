using Google.Api;
using Google.Protobuf;
using Granary.Api.Pipeline;

namespace Granary.Gateway;

/// <summary>Maps HTTP paths to methods. The paths come from the .proto files, so a new method needs no change here.</summary>
internal sealed class GatewayRoutes
{
    // For old clients that know only this prefix.
    private const string BetaPrefix = "/v3beta/";
    private const string Prefix = "/v3/";

    private readonly Dictionary<string, RpcMethod> _methods = [];

    public GatewayRoutes(IEnumerable<RpcMethod> methods)
    {
        foreach (var method in methods)
        {
            if (method.Descriptor.GetOptions()?.GetExtension(AnnotationsExtensions.Http) is { } rule)
            {
                _methods.Add(rule.Post, method);
                foreach (var alias in rule.AdditionalBindings)
                {
                    _methods.Add(alias.Post, method);
                }
            }
        }
    }

    /// <summary>Whether a path belongs to the gateway at all.</summary>
    public static bool Owns(string path) =>
        path.StartsWith(Prefix, StringComparison.Ordinal) || path.StartsWith(BetaPrefix, StringComparison.Ordinal);

    public RpcMethod? Find(string path) => _methods.GetValueOrDefault(
        path.StartsWith(BetaPrefix, StringComparison.Ordinal) ? string.Concat(Prefix, path.AsSpan(BetaPrefix.Length)) : path);
}
