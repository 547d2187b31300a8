using Google.Protobuf;
using Granary.Client;
using Granary.Grains.Watches;
using Granary.Mvcc.Auth;
using Granary.Protos;
using Granary.TestSupport;
using Grpc.Core;

namespace Granary.Server.Tests.AccessControl;

/// <summary>A watch lasts as long as its user may read its keys.</summary>
public sealed class WatchAccessTests : IAsyncLifetime
{
    private const string Password = "password";
    private const string Denied = "etcdserver: permission denied";

    private static readonly ByteString Key = ByteString.CopyFromUtf8("k");
    private static readonly ByteString Other = ByteString.CopyFromUtf8("other");

    private InProcessServer _server = null!;
    private Auth.AuthClient _auth = null!;
    private CallOptions _root = new(cancellationToken: Cancellation);

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        _server = await InProcessServer.Start(Cancellation, static options => options with { BcryptCost = 4 });
        _auth = new Auth.AuthClient(_server.Channel);
        await _auth.RoleAddAsync(new() { Name = "reader" }, _root);
        await _auth.RoleGrantPermissionAsync(new() { Name = "reader", Perm = new() { Key = Key } }, _root);
        await _auth.RoleGrantPermissionAsync(new() { Name = "reader", Perm = new() { Key = Other } }, _root);
        await AddUser("root", "root");
        await AddUser("ann", "reader");
    }

    public ValueTask DisposeAsync() => _server.DisposeAsync();

    [Theory]
    [InlineData("permission")]
    [InlineData("role of the user")]
    [InlineData("role")]
    [InlineData("user")]
    [InlineData("user, whose name is then reused")]
    public async Task A_watch_gets_no_event_after_the_removal_of(string removed)
    {
        await Enable();
        using var watch = await Watch(await LogIn("ann"), Key);
        await (removed switch
        {
            "permission" => (Task)_auth.RoleRevokePermissionAsync(new() { Role = "reader", Key = Key }, _root).ResponseAsync,
            "role of the user" => _auth.UserRevokeRoleAsync(new() { Name = "ann", Role = "reader" }, _root).ResponseAsync,
            "role" => _auth.RoleDeleteAsync(new() { Role = "reader" }, _root).ResponseAsync,
            _ => _auth.UserDeleteAsync(new() { Name = "ann" }, _root).ResponseAsync,
        });
        await (removed.EndsWith("reused", StringComparison.Ordinal) ? AddUser("ann", "reader") : Task.CompletedTask);
        await _server.Kv.PutAsync(new() { Key = Key }, _root);

        AssertCanceled(await Next(watch), Denied);
    }

    [Fact]
    public async Task An_idle_watcher_ends_and_another_one_of_its_stream_continues()
    {
        await Enable();
        using var watch = await Watch(await LogIn("ann"), Key, Other);
        await _auth.RoleRevokePermissionAsync(new() { Role = "reader", Key = Key }, _root);
        AssertCanceled(await Next(watch), Denied);

        await _server.Kv.PutAsync(new() { Key = Other }, _root);
        Assert.Equal(Other, Assert.Single((await Next(watch)).Events).Kv.Key);
    }

    [Fact]
    public async Task A_watch_gets_no_event_after_a_change_of_its_password()
    {
        await Enable();
        var ann = await LogIn("ann");
        using var watch = await Watch(ann, Key);
        await _auth.UserChangePasswordAsync(new() { Name = "ann", Password = "another" }, _root);
        await Assert.ThrowsAsync<RpcException>(async () => await _server.Kv.RangeAsync(new() { Key = Key }, ann));

        await _server.Kv.PutAsync(new() { Key = Key }, _root);
        Assert.Empty((await Next(watch)).Events);
        Assert.Equal("etcdserver: invalid auth token", (await Assert.ThrowsAsync<RpcException>(() => Next(watch))).Status.Detail);
    }

    [Fact]
    public async Task A_watch_outlives_the_auth_revision_of_its_JSON_web_token()
    {
        await Enable();
        var auth = _server.Replica.State.Auth;
        var grant = new WatchGrant(_server.Replica, Caller.Of("ann", tokenRevision: auth.Revision), auth);
        var keys = new Mvcc.Keys.KeyRange(Key, ByteString.Empty);

        await AddUser("bob", "reader");
        Assert.Null(grant.Check(keys));
        await _auth.UserDeleteAsync(new() { Name = "ann" }, _root);
        Assert.Equal(Denied, grant.Check(keys)?.Text);
    }

    [Fact]
    public async Task Enabling_authentication_ends_an_anonymous_watch_and_no_client_loses_an_event()
    {
        using var anonymous = await Watch(_root, Key);
        await using var remote = new GranaryClient(new GranaryClientOptions
        {
            Endpoints = { _server.Address },
            UserName = "ann",
            Password = Password,
        });
        await using var local = _server.Services.CreateInProcessClient();
        var start = new WatchOptions { StartRevision = 1 };
        await using var ofUser = remote.WatchAsync("k", start, Cancellation).GetAsyncEnumerator(Cancellation);
        await using var ofProcess = local.WatchAsync("k", start, Cancellation).GetAsyncEnumerator(Cancellation);
        await PutAndReceive();
        Assert.Single((await Next(anonymous)).Events);

        await Enable();
        await PutAndReceive();
        AssertCanceled(await Next(anonymous), "etcdserver: user name is empty");

        async Task PutAndReceive()
        {
            var put = await _server.Kv.PutAsync(new() { Key = Key }, _root);
            foreach (var updates in (IAsyncEnumerator<WatchUpdate>[])[ofUser, ofProcess])
            {
                Assert.True(await updates.MoveNextAsync().AsTask().WaitAsync(Generous, Cancellation));
                Assert.Equal(put.Header.Revision, Assert.Single(updates.Current.Events).Revision);
            }
        }
    }

    [Theory]
    [InlineData("/kv/k?watch", null)]
    [InlineData("/v3/watch", """{"create_request":{"key":"aw=="}}""")]
    public async Task A_watch_over_HTTP_ends_with_the_reason(string path, string? body)
    {
        await Enable();
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        using var request = new HttpRequestMessage(body is null ? HttpMethod.Get : HttpMethod.Post, _server.Address + path);
        request.Content = body is null ? null : new StringContent(body);
        request.Headers.Add("Authorization", $"Bearer {(await LogIn("ann")).Headers![0].Value}");
        using var response = await http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, Cancellation);
        using var lines = new StreamReader(await response.EnsureSuccessStatusCode().Content.ReadAsStreamAsync(Cancellation));

        await _auth.UserDeleteAsync(new() { Name = "ann" }, _root);
        await _server.Kv.PutAsync(new() { Key = Key }, _root);

        for (var line = ""; !line.Contains(Denied, StringComparison.Ordinal);)
        {
            line = await lines.ReadLineAsync(Cancellation).AsTask().WaitAsync(Generous, Cancellation);
            Assert.NotNull(line);
            Assert.DoesNotContain("revision", line.Replace("\"revision\"", "", StringComparison.Ordinal), StringComparison.Ordinal);
            Assert.NotEqual("event: put", line);
        }
    }

    private static void AssertCanceled(WatchResponse response, string reason)
    {
        Assert.Equal((true, 0, 0), (response.Canceled, response.WatchId, response.Events.Count));
        Assert.EndsWith(reason, response.CancelReason, StringComparison.Ordinal);
    }

    private static async Task<WatchResponse> Next(AsyncDuplexStreamingCall<WatchRequest, WatchResponse> watch)
    {
        Assert.True(await watch.ResponseStream.MoveNext(Cancellation).WaitAsync(Generous, Cancellation));
        return watch.ResponseStream.Current;
    }

    private async Task<AsyncDuplexStreamingCall<WatchRequest, WatchResponse>> Watch(CallOptions caller, params ByteString[] keys)
    {
        var watch = new Watch.WatchClient(_server.Channel).Watch(caller);
        foreach (var key in keys)
        {
            await watch.RequestStream.WriteAsync(new() { CreateRequest = new() { Key = key } }, Cancellation);
            Assert.False((await Next(watch)).Canceled);
        }

        return watch;
    }

    private async Task AddUser(string name, string role)
    {
        await _auth.UserAddAsync(new() { Name = name, Password = Password }, _root);
        await _auth.UserGrantRoleAsync(new() { User = name, Role = role }, _root);
    }

    private async Task Enable()
    {
        await _auth.AuthEnableAsync(new(), _root);
        _root = await LogIn("root");
    }

    private async Task<CallOptions> LogIn(string name)
    {
        var login = await _auth.AuthenticateAsync(new() { Name = name, Password = Password }, cancellationToken: Cancellation);
        return new CallOptions(new Metadata { { "token", login.Token } }, cancellationToken: Cancellation);
    }
}
