using System.Collections.Concurrent;
using System.Net;
using System.Text.Json;
using Granary.Protos;
using Granary.TestSupport;
using Grpc.Core;

namespace Granary.Server.Tests.AccessControl;

/// <summary>
/// The audit log records each caller and action, never a value, and has a line for every response even if the process is killed.
/// </summary>
[Trait(Tier.Name, Tier.Full)]
public sealed class AuditTests : IDisposable
{
    private const string Value = "a-value-that-nobody-may-see";
    private const string Password = "a-password-that-nobody-may-see";

    private readonly string _directory = Directory.CreateTempSubdirectory("granary-audit-").FullName;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private string File => Path.Combine(_directory, "audit.log");

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Fact]
    public async Task The_key_of_an_index_entry_is_recorded_without_its_value()
    {
        const string Entries = "orleans/shop/indexes/Account/email/0a1b2c3d/entries/";
        await using var server = await TestSupport.Server.Start(Product.Granary, Cancellation, "--audit-log", File);

        await new KV.KVClient(server.Channel).PutAsync(Put($"{Entries}s{Value}!Default/a"), cancellationToken: Cancellation);

        await server.Stop(Cancellation);
        Assert.Contains($"[[\"{Entries}\"]]", await System.IO.File.ReadAllTextAsync(File, Cancellation), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Writes_logins_and_denied_calls_are_recorded_without_values()
    {
        await using var server = await TestSupport.Server.Start(Product.Granary, Cancellation, "--audit-log", File, "--bcrypt-cost=4");
        var auth = new Auth.AuthClient(server.Channel);
        var kv = new KV.KVClient(server.Channel);
        await auth.UserAddAsync(new AuthUserAddRequest { Name = "root", Password = Password }, cancellationToken: Cancellation);
        await auth.UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = "root", Role = "root" }, cancellationToken: Cancellation);
        await auth.UserAddAsync(new AuthUserAddRequest { Name = "ann", Password = Password }, cancellationToken: Cancellation);
        await auth.AuthEnableAsync(new AuthEnableRequest(), cancellationToken: Cancellation);
        await Assert.ThrowsAsync<RpcException>(
            async () =>
                await auth.AuthenticateAsync(new AuthenticateRequest { Name = "ann", Password = Value }, cancellationToken: Cancellation));
        var root = await LogIn("root");
        var ann = await LogIn("ann");

        await kv.PutAsync(Put("k"), root, cancellationToken: Cancellation);
        await kv.RangeAsync(new RangeRequest { Key = Bytes("k") }, root, cancellationToken: Cancellation);
        await kv.TxnAsync(
            new TxnRequest
            {
                Compare = { new Compare { Key = Bytes("k"), Target = Compare.Types.CompareTarget.Value, Value = Bytes(Value) } },
                Success = { new RequestOp { RequestPut = Put("t") } },
                Failure = { new RequestOp { RequestDeleteRange = new DeleteRangeRequest { Key = Bytes("a"), RangeEnd = Bytes("b") } } },
            },
            root,
            cancellationToken: Cancellation);
        await Assert.ThrowsAsync<RpcException>(
            async () =>
                await kv.RangeAsync(new RangeRequest { Key = Bytes("k"), RangeEnd = Bytes("l") }, ann, cancellationToken: Cancellation));
        await Assert.ThrowsAsync<RpcException>(async () => await kv.PutAsync(Put("k"), cancellationToken: Cancellation));
        await Assert.ThrowsAsync<RpcException>(
            async () => await kv.PutAsync(Put("k"), new Metadata { { "token", "forged.1" } }, cancellationToken: Cancellation));
        using (var watch = new Watch.WatchClient(server.Channel).Watch(ann, cancellationToken: Cancellation))
        {
            await watch.RequestStream.WriteAsync(
                new WatchRequest { CreateRequest = new WatchCreateRequest { Key = Bytes("k") } }, Cancellation);
            Assert.True(await watch.ResponseStream.MoveNext(Cancellation));
            Assert.True(watch.ResponseStream.Current.Canceled);
        }

        // The console lists the keys under a prefix with its own kind of request.
        using (var http = new HttpClient { DefaultRequestHeaders = { { "token", ann.GetValue("token") } } })
        {
            using var answer = await http.PostAsync(
                $"{server.Address}/console/children?depth=0", new StringContent("""{"key":"aw==","range_end":"bA=="}"""), Cancellation);
            Assert.Equal(HttpStatusCode.Forbidden, answer.StatusCode);
        }

        var lines = System.IO.File.ReadAllLines(File);
        Assert.Equal(
            [
                "UserAdd  OK of=root", "UserGrantRole  OK of=root role=root", "UserAdd  OK of=ann", "AuthEnable  OK", "Authenticate ann InvalidArgument",
                "Authenticate root OK", "Authenticate ann OK", "Put root OK writes=[[\"k\"]]", "Txn root OK reads=[[\"k\"]] writes=[[\"t\"],[\"a\",\"b\"]]",
                "Range ann PermissionDenied reads=[[\"k\",\"l\"]]", "Put  InvalidArgument writes=[[\"k\"]]", "Put  Unauthenticated writes=[[\"k\"]]", "Watch ann PermissionDenied",
                "children ann PermissionDenied reads=[[\"k\",\"l\"]]",
            ],
            lines.Select(Summary));
        Assert.All(lines, line => Assert.DoesNotContain("nobody-may-see", line, StringComparison.Ordinal));
        Assert.All(lines, line => Assert.DoesNotContain("$2a$", line, StringComparison.Ordinal));

        async Task<Metadata> LogIn(string user) => new()
        {
            { "token", (await auth.AuthenticateAsync(
                new AuthenticateRequest { Name = user, Password = Password }, cancellationToken: Cancellation)).Token },
        };
    }

    [Fact]
    public async Task No_acknowledged_write_lacks_its_line_after_a_kill()
    {
        await using var server = await TestSupport.Server.Start(Product.Granary, Cancellation, "--audit-log", File);
        var kv = new KV.KVClient(server.Channel);
        var acknowledged = new ConcurrentBag<string>();
        var writers = Enumerable.Range(0, 16).Select(writer => Task.Run(
            async () =>
            {
                try
                {
                    for (var i = 0; ; i++)
                    {
                        await kv.PutAsync(Put($"{writer}/{i}"), cancellationToken: Cancellation);
                        acknowledged.Add($"{writer}/{i}");
                    }
                }
                catch (RpcException)
                {
                    // The server was killed.
                }
            },
            Cancellation)).ToList();
        await Eventually.Holds(
            "a thousand writes are acknowledged", () => Task.FromResult(acknowledged.Count > 1000), TimeSpan.FromSeconds(60), Cancellation);
        await server.Kill(Cancellation);
        await Task.WhenAll(writers);

        // The kill may have truncated the last line, whose call got no response.
        var lines = (await System.IO.File.ReadAllTextAsync(File, Cancellation)).Split('\n');
        var noted = lines[..^1].Select(Key).ToHashSet();
        Assert.Empty(acknowledged.Except(noted));
    }

    [Fact]
    public async Task An_entry_after_a_torn_line_starts_a_new_line()
    {
        await System.IO.File.WriteAllTextAsync(File, "{\"time\":\"20", Cancellation);
        await using var server = await TestSupport.Server.Start(Product.Granary, Cancellation, "--audit-log", File);
        await new KV.KVClient(server.Channel).PutAsync(Put("whole"), cancellationToken: Cancellation);
        Assert.Equal("whole", Key((await System.IO.File.ReadAllLinesAsync(File, Cancellation))[1]));
    }

    [Fact]
    public async Task A_rotated_file_is_recreated()
    {
        await using var server = await TestSupport.Server.Start(Product.Granary, Cancellation, "--audit-log", File);
        var kv = new KV.KVClient(server.Channel);
        await kv.PutAsync(Put("before"), cancellationToken: Cancellation);
        System.IO.File.Move(File, $"{File}.1");
        await Eventually.Holds(
            "there is a file again",
            async () =>
            {
                await kv.PutAsync(Put("after"), cancellationToken: Cancellation);
                return System.IO.File.Exists(File);
            },
            TimeSpan.FromSeconds(30),
            Cancellation);
        Assert.Contains("\"before\"", await System.IO.File.ReadAllTextAsync($"{File}.1", Cancellation), StringComparison.Ordinal);
        Assert.Contains("\"after\"", await System.IO.File.ReadAllTextAsync(File, Cancellation), StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_unwritable_file_is_reported_at_startup()
    {
        await using var server = TestSupport.Server.NotStarted(
            Product.Granary, "--audit-log", Path.Combine(_directory, "nowhere", "audit.log"));
        var refusal = await server.StartExpectingRefusal(Cancellation);
        Assert.Equal(1, refusal.ExitCode);
        Assert.Contains("--audit-log", refusal.Said, StringComparison.Ordinal);
    }

    private static PutRequest Put(string key) => new() { Key = Bytes(key), Value = Bytes(Value) };

    private static string Summary(string line)
    {
        using var json = JsonDocument.Parse(line);
        var entry = json.RootElement;
        Assert.True(entry.GetProperty("time").GetDateTime() > DateTime.UtcNow.AddMinutes(-10));
        Assert.StartsWith("ipv4:127.0.0.1:", entry.GetProperty("peer").GetString(), StringComparison.Ordinal);
        var said = $"{entry.GetProperty("method").GetString()!.Split('/')[^1]} {Text(entry, "user")} {entry.GetProperty("result").GetString()}";
        return said + string.Concat(((string[])["of", "role", "reads", "writes"])
            .Where(name => entry.TryGetProperty(name, out _))
            .Select(name => $" {name}={(entry.GetProperty(name).ValueKind == JsonValueKind.Array ? entry.GetProperty(name).GetRawText() : Text(entry, name))}"));
    }

    private static string? Text(JsonElement entry, string name) => entry.TryGetProperty(name, out var value) ? value.GetString() : "";

    private static string Key(string line)
    {
        using var json = JsonDocument.Parse(line);
        return json.RootElement.GetProperty("writes")[0][0].GetString()!;
    }
}
