using Google.Api;
using Google.Protobuf.Reflection;
using Granary.Api.Pipeline;
using Granary.TestSupport;

namespace Granary.Server.Tests.Pipeline;

public sealed class GrpcReferenceTests
{
    [Fact]
    public void The_reference_lists_every_method_with_its_streaming_and_route()
    {
        var listed =
            from section in new ManualPage("reference/grpc.md").Text.Split("\n## ").Skip(1)
            let lines = section.Split('\n')
            from row in lines
            where row.StartsWith("| `", StringComparison.Ordinal)
            select $"{lines[0]}.{string.Join(' ', row.Replace("`", "").Split('|')[1..3].Select(static cell => cell.Trim()))}";
        var served = EtcdServices.All.SelectMany(static service => service.Methods).Select(Describe);
        Assert.Equal(served.Order(StringComparer.Ordinal), listed.Order(StringComparer.Ordinal));
    }

    private static string Describe(MethodDescriptor method)
    {
        var streaming = method.IsClientStreaming ? " (bidirectional)" : method.IsServerStreaming ? " (server streaming)" : "";
        return $"{method.FullName}{streaming} {method.GetOptions()?.GetExtension(AnnotationsExtensions.Http)?.Post ?? "none"}";
    }
}
