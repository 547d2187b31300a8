using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;

namespace Granary.Cluster.Tests;

/// <summary>The base of tests of a cluster, on any engine.</summary>
public abstract class ClusterTest
{
    /// <summary>The exit code of a server that can no longer write.</summary>
    protected const int CannotWrite = 74;

    protected static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    protected static Task<long> Put(Server server, string key, string value, TimeSpan? deadline = null) => Put(server.Channel, key, value, deadline);

    protected static async Task<long> Put(GrpcChannel channel, string key, string value, TimeSpan? deadline = null) =>
        (await new KV.KVClient(channel).PutAsync(
            new PutRequest { Key = ByteString.CopyFromUtf8(key), Value = ByteString.CopyFromUtf8(value) },
            deadline: DateTime.UtcNow + (deadline ?? Generous),
            cancellationToken: Cancellation)).Header.Revision;

    /// <summary>Returns the metadata for root's calls.</summary>
    protected static async Task<Metadata> LogInAsRoot(Server server, string password)
    {
        var request = new AuthenticateRequest { Name = "root", Password = password };
        var login = await new Protos.Auth.AuthClient(server.Channel).AuthenticateAsync(request, cancellationToken: Cancellation);
        return new Metadata { { "token", login.Token } };
    }

    protected static async Task<KeyValue?> Get(Server server, string key, bool isSerializable = false) =>
        (await new KV.KVClient(server.Channel).RangeAsync(
            new RangeRequest { Key = ByteString.CopyFromUtf8(key), Serializable = isSerializable },
            deadline: DateTime.UtcNow + Generous,
            cancellationToken: Cancellation))
        .Kvs.SingleOrDefault();
}
