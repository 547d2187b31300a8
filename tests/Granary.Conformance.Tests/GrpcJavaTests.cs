namespace Granary.Conformance.Tests;

/// <summary>Debian's unmodified grpc-java, the library on which jetcd is built.</summary>
[Trait(Tier.Name, Tier.Full)]
[Needs(Need.GrpcJava)]
public sealed class GrpcJavaTests(DefaultPair pair) : ConformanceTest(pair), IClassFixture<DefaultPair>
{
    private const string Session = """
        import io.grpc.*;
        import io.grpc.netty.NettyChannelBuilder;
        import io.grpc.stub.ClientCalls;
        import java.io.*;
        import java.util.concurrent.TimeUnit;

        public class Session implements MethodDescriptor.Marshaller<byte[]> {
            public static void main(String[] arguments) {
                var channel = NettyChannelBuilder.forTarget(arguments[0]).usePlaintext().proxyDetector(address -> null).build();
                byte[] key = {10, 1, 'k'};
                byte[] create = {10, 3, 10, 1, 'k'};
                var watch = ClientCalls.blockingServerStreamingCall(call(channel, "Watch/Watch"), create);
                watch.next();
                int events = 0;
                for (; events < 200; events++) {
                    ClientCalls.futureUnaryCall(call(channel, "KV/Range"), key).cancel(true);
                    ClientCalls.blockingUnaryCall(call(channel, "KV/Put"), key);
                    watch.next();
                }

                System.out.print(events + " events");
            }

            static ClientCall<byte[], byte[]> call(Channel channel, String name) {
                var type = name.startsWith("KV") ? MethodDescriptor.MethodType.UNARY : MethodDescriptor.MethodType.SERVER_STREAMING;
                var method = MethodDescriptor.newBuilder(new Session(), new Session()).setFullMethodName("etcdserverpb." + name);
                return channel.newCall(method.setType(type).build(), CallOptions.DEFAULT.withDeadlineAfter(2, TimeUnit.MINUTES));
            }

            public InputStream stream(byte[] message) {
                return new ByteArrayInputStream(message);
            }

            public byte[] parse(InputStream message) {
                return new byte[0];
            }
        }
        """;

    [Fact]
    public async Task A_watch_survives_the_canceled_calls_of_its_connection()
    {
        var source = Path.GetTempFileName();
        try
        {
            await File.WriteAllTextAsync(source, Session, Cancellation);
            foreach (var server in (Server[])[Pair.Etcd, Pair.Subject])
            {
                var java = Tool.Start("java", ["-cp", Needs.Use(Need.GrpcJava), "--source", "17", source, server.Endpoint]);
                var run = await Tool.End(java, Cancellation);
                Assert.True(run.Output == "200 events", $"{server.Product}: {run.All}");
            }
        }
        finally
        {
            File.Delete(source);
        }
    }
}
