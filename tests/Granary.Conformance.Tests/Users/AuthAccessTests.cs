using Google.Protobuf;
using Granary.Protos.Concurrency;
using Grpc.Core;
using static Granary.Conformance.Tests.Requests;
using static Granary.Protos.Permission.Types.Type;

namespace Granary.Conformance.Tests.Users;

/// <summary>Attempts to access other users' keys, and the effect of a revoked permission on open streams.</summary>
public sealed class AuthAccessTests(AuthPair pair) : AuthTest(pair), IClassFixture<AuthPair>
{
    private long Lease => (1000 * Start) + 1;

    [Fact]
    public async Task No_call_of_any_service_succeeds_without_a_user()
    {
        // etcd 3.5 has different messages for some of these.
        if (!Subject.IsGranary)
        {
            return;
        }

        await Enable();
        await Root(Put("k"), new LeaseGrantRequest { ID = Lease, TTL = 1000 });
        var requests = new Dictionary<string, IMessage>
        {
            ["KV/Range"] = Range("k"),
            ["KV/RangeStream"] = Range("k", "l"),
            ["KV/Put"] = Put("k"),
            ["KV/DeleteRange"] = Delete("k"),
            ["KV/Txn"] = Txn(then: [Range("k")]),
            ["KV/Compact"] = Compact(1),
            ["Watch/Watch"] = new WatchRequest { CreateRequest = new WatchCreateRequest { Key = Bytes("k") } },
            ["Lease/LeaseGrant"] = new LeaseGrantRequest { TTL = 100 },
            ["Lease/LeaseRevoke"] = new LeaseRevokeRequest { ID = Lease },
            ["Lease/LeaseKeepAlive"] = new LeaseKeepAliveRequest { ID = Lease },
            ["Lease/LeaseTimeToLive"] = new LeaseTimeToLiveRequest { ID = Lease },
            ["Lease/LeaseLeases"] = new LeaseLeasesRequest(),
            ["Cluster/MemberAdd"] = new MemberAddRequest { PeerURLs = { "http://127.0.0.1:1" } },
            ["Cluster/MemberRemove"] = new MemberRemoveRequest(),
            ["Cluster/MemberUpdate"] = new MemberUpdateRequest(),
            ["Cluster/MemberList"] = new MemberListRequest(),
            ["Cluster/MemberPromote"] = new MemberPromoteRequest(),
            ["Maintenance/Alarm"] = new AlarmRequest(),
            ["Maintenance/Status"] = new StatusRequest(),
            ["Maintenance/Defragment"] = new DefragmentRequest(),
            ["Maintenance/Hash"] = new HashRequest(),
            ["Maintenance/HashKV"] = new HashKVRequest(),
            ["Maintenance/Snapshot"] = new SnapshotRequest(),
            ["Maintenance/MoveLeader"] = new MoveLeaderRequest(),
            ["Maintenance/Downgrade"] = new DowngradeRequest(),
            ["Auth/AuthEnable"] = new AuthEnableRequest(),
            ["Auth/AuthDisable"] = new AuthDisableRequest(),
            ["Auth/AuthStatus"] = new AuthStatusRequest(),
            ["Auth/UserAdd"] = AddUser("new", "p"),
            ["Auth/UserGet"] = new AuthUserGetRequest { Name = "root" },
            ["Auth/UserList"] = new AuthUserListRequest(),
            ["Auth/UserDelete"] = new AuthUserDeleteRequest { Name = "root" },
            ["Auth/UserChangePassword"] = new AuthUserChangePasswordRequest { Name = "root", Password = "mine" },
            ["Auth/UserGrantRole"] = GrantRole("root", "root"),
            ["Auth/UserRevokeRole"] = RevokeRole("root", "root"),
            ["Auth/RoleAdd"] = AddRole("new"),
            ["Auth/RoleGet"] = new AuthRoleGetRequest { Role = "root" },
            ["Auth/RoleList"] = new AuthRoleListRequest(),
            ["Auth/RoleDelete"] = new AuthRoleDeleteRequest { Role = "root" },
            ["Auth/RoleGrantPermission"] = Grant("root", Read, "a"),
            ["Auth/RoleRevokePermission"] = Revoke("root", "a"),
            ["Lock/Lock"] = new LockRequest { Name = Bytes("l"), Lease = Lease },
            ["Lock/Unlock"] = new UnlockRequest { Key = Bytes("k") },
            ["Election/Campaign"] = new CampaignRequest { Name = Bytes("e"), Lease = Lease },
            ["Election/Proclaim"] = new ProclaimRequest { Leader = new LeaderKey { Name = Bytes("e"), Key = Bytes("k"), Lease = Lease, Rev = 1 } },
            ["Election/Leader"] = new LeaderRequest { Name = Bytes("e") },
            ["Election/Observe"] = new LeaderRequest { Name = Bytes("e") },
            ["Election/Resign"] = new ResignRequest { Leader = new LeaderKey { Name = Bytes("e"), Key = Bytes("k"), Lease = Lease, Rev = 1 } },
        };
        Google.Protobuf.Reflection.ServiceDescriptor[] services =
            [KV.Descriptor, Watch.Descriptor, Protos.Lease.Descriptor, Protos.Cluster.Descriptor, Maintenance.Descriptor, Auth.Descriptor, Protos.Concurrency.Lock.Descriptor, Election.Descriptor];
        Assert.Equal(
            services.SelectMany(service => service.Methods).Select(method => $"{method.Service.Name}/{method.Name}").Order(StringComparer.Ordinal),
            requests.Keys.Append("Auth/Authenticate").Order(StringComparer.Ordinal));
        foreach (var method in services.SelectMany(service => service.Methods).Where(method => method.Name != "Authenticate"))
        {
            foreach (var (headers, text) in ((Metadata?, string)[])
                [
                    (null, "user name is empty"),
                    (new Metadata { { "token", "forged.1" } }, "invalid auth token"),
                    (new Metadata { { "token", "" } }, "invalid auth token"),
                    (new Metadata { { "authorization", "Bearer forged.1" } }, "invalid auth token"),
                    (new Metadata { { "grpcgateway-authorization", "root" }, { "username", "root" } }, "user name is empty"),
                ])
            {
                var name = $"{method.Service.Name}/{method.Name}";
                var told = await FirstAnswer(Pair.Subject, method.Service.FullName, method.Name, requests[name], headers);
                Assert.True(told.Contains(text, StringComparison.Ordinal), $"{name} says {told} instead of {text}");
            }
        }

        await Root(Put("k"), new AuthUserListRequest());
    }

    [Fact]
    public async Task A_missing_key_is_checked_before_the_caller_and_the_caller_before_an_alarm()
    {
        await Ann();
        await As("stranger", new UnlockRequest());
        AlarmRequest Corrupt(AlarmRequest.Types.AlarmAction action) => new() { Action = action, MemberID = 1, Alarm = AlarmType.Corrupt };
        await AskAs("root", Corrupt(AlarmRequest.Types.AlarmAction.Activate));
        try
        {
            foreach (var user in (string?[])[null, "stranger", "ann", "root"])
            {
                await As(user, new CompactionRequest { Revision = 1 });
            }
        }
        finally
        {
            await AskAs("root", Corrupt(AlarmRequest.Types.AlarmAction.Deactivate));
        }
    }

    [Fact]
    public async Task An_open_ended_watch_needs_the_permission_for_all_its_keys()
    {
        await Ann(Grant("r", Read, "a"), Grant("r", Read, "m", "o"));
        await As("ann", new WatchCreateRequest { Key = Bytes("a") });
        await As("ann", new WatchCreateRequest { Key = Bytes("m"), RangeEnd = Bytes("o") });
        await As("ann", new WatchCreateRequest { Key = Bytes("m"), RangeEnd = Bytes("p") });
        await As("ann", new WatchCreateRequest());
        if (!Subject.IsGranary)
        {
            return;
        }

        var (_, subject) = await AskAs("ann", new WatchCreateRequest { Key = Bytes("a"), RangeEnd = Bytes("\0") });
        Assert.Contains("permission denied", Assert.IsType<WatchResponse>(subject.Message).CancelReason, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Batched_keep_alives_get_responses_up_to_the_first_rejected_one()
    {
        await Ann(Grant("r", Readwrite, "a", "b"));
        await Root(new LeaseGrantRequest { ID = Lease, TTL = 1000 }, new LeaseGrantRequest { ID = Lease + 1, TTL = 1000 });
        await Root(Put("a1", lease: Lease), Put("c1", lease: Lease + 1));
        var told = new List<string>();
        foreach (var server in (Server[])[Pair.Etcd, Pair.Subject])
        {
            var token = await Token(server, "ann", "a");
            using var keepAlive = new Protos.Lease.LeaseClient(server.Calls).LeaseKeepAlive(Headers(token), cancellationToken: Cancellation);
            foreach (var lease in (long[])[Lease, 5, Lease, Lease + 1])
            {
                await keepAlive.RequestStream.WriteAsync(new LeaseKeepAliveRequest { ID = lease }, Cancellation);
            }

            var log = new List<string>();
            for (var i = 0; i < 4; i++)
            {
                log.Add(await Next(keepAlive));
            }

            told.Add(string.Join('\n', log));
        }

        Assert.Equal(told[0], told[1]);
        Assert.Contains("PermissionDenied", told[1], StringComparison.Ordinal);
    }

    [Fact]
    public async Task Open_streams_reject_requests_as_at_etcd_and_only_Granary_ends_a_watch()
    {
        await Ann(Grant("r", Readwrite, "a", "b"));
        await Root(new LeaseGrantRequest { ID = Lease, TTL = 1000 });
        await As("ann", Put("a1", lease: Lease));
        var told = new List<string>();
        foreach (var server in (Server[])[Pair.Etcd, Pair.Subject])
        {
            var token = await Token(server, "ann", "a");
            var root = await Token(server, "root", AuthPair.RootPassword);
            using var watch = new Watch.WatchClient(server.Calls).Watch(Headers(token), cancellationToken: Cancellation);
            using var keepAlive = new Protos.Lease.LeaseClient(server.Calls).LeaseKeepAlive(Headers(token), cancellationToken: Cancellation);
            var auth = new Auth.AuthClient(server.Calls);
            var kv = new KV.KVClient(server.Calls);
            var log = new List<string>();

            await watch.RequestStream.WriteAsync(Watches("a"), Cancellation);
            log.Add(await Next(watch));
            await keepAlive.RequestStream.WriteAsync(new LeaseKeepAliveRequest { ID = Lease }, Cancellation);
            log.Add(await Next(keepAlive));

            await auth.RoleRevokePermissionAsync(Revoke("r", "a", "b"), Headers(root), cancellationToken: Cancellation);
            await kv.PutAsync(Put("a"), Headers(root), cancellationToken: Cancellation);
            Assert.True(await watch.ResponseStream.MoveNext(Cancellation));
            var isGranary = server.Product == Product.Granary;
            var afterRevocation = watch.ResponseStream.Current;
            Assert.Equal((isGranary, isGranary ? 0 : 1), (afterRevocation.Canceled, afterRevocation.Events.Count));
            await watch.RequestStream.WriteAsync(Watches("a"), Cancellation);
            log.Add(await Next(watch));
            await keepAlive.RequestStream.WriteAsync(new LeaseKeepAliveRequest { ID = Lease }, Cancellation);
            log.Add(await Next(keepAlive));

            await auth.UserDeleteAsync(new AuthUserDeleteRequest { Name = "ann" }, Headers(root), cancellationToken: Cancellation);
            await watch.RequestStream.WriteAsync(Watches("a"), Cancellation);
            log.Add(await Next(watch));
            told.Add(string.Join('\n', log));
        }

        Assert.Equal(told[0], told[1]);
        Assert.Contains("PermissionDenied", told[1], StringComparison.Ordinal);
        Assert.Contains("Unauthenticated", told[1], StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_candidate_whose_token_ends_while_it_waits_keeps_its_place()
    {
        await Ann(Grant("r", Readwrite, "e/", "e0"));
        await Root(new LeaseGrantRequest { ID = Lease, TTL = 1000 }, new LeaseGrantRequest { ID = Lease + 1, TTL = 1000 });
        foreach (var server in (Server[])[Pair.Etcd, Pair.Subject])
        {
            var root = Headers(await Token(server, "root", AuthPair.RootPassword));
            var ann = Headers(await Token(server, "ann", "a"));
            var election = new Election.ElectionClient(server.Calls);
            var kv = new KV.KVClient(server.Calls);
            var first = await election.CampaignAsync(new CampaignRequest { Name = Bytes("e"), Lease = Lease }, root, cancellationToken: Cancellation);
            var second = election.CampaignAsync(new CampaignRequest { Name = Bytes("e"), Lease = Lease + 1 }, ann, cancellationToken: Cancellation).ResponseAsync;
            await Eventually.Holds("it waits", async () => await Candidates() == 2, TimeSpan.FromSeconds(60), Cancellation);
            await new Auth.AuthClient(server.Calls).UserChangePasswordAsync(new AuthUserChangePasswordRequest { Name = "ann", Password = "new" }, root, cancellationToken: Cancellation);
            await election.ResignAsync(new ResignRequest { Leader = first.Leader }, root, cancellationToken: Cancellation);
            await Assert.ThrowsAsync<RpcException>(() => second);
            Assert.Equal(1, await Candidates());

            async Task<long> Candidates() => (await kv.RangeAsync(Range("e/", "e0"), root, cancellationToken: Cancellation)).Count;
        }
    }

    [Fact]
    public async Task An_inverted_range_needs_the_permission_for_its_start()
    {
        await Ann(Grant("r", Readwrite, "b", "d"));
        foreach (var (key, end) in ((string, string)[])[("b", "a"), ("c", "b"), ("c", "c"), ("d", "c"), ("a", "a"), ("x", "b"), ("c", "\0\0")])
        {
            await As("ann", Range(key, end));
            await As("ann", Delete(key, end));
        }
    }

    private async Task Ann(params IMessage[] grants)
    {
        await Enable();
        await Root(AddUser("ann", "a"), AddRole("r"), GrantRole("ann", "r"));
        await Root(grants);
        await LogIn("ann", "a");
    }

    private static async Task<string> Token(Server server, string name, string password) =>
        (await new Auth.AuthClient(server.Calls).AuthenticateAsync(new AuthenticateRequest { Name = name, Password = password }, cancellationToken: Cancellation)).Token;

    private static WatchRequest Watches(string key) => new() { CreateRequest = new WatchCreateRequest { Key = Bytes(key) } };

    private static Metadata Headers(string token) => new() { { "token", token } };

    private static async Task<string> Next<TRequest, TResponse>(AsyncDuplexStreamingCall<TRequest, TResponse> stream)
        where TResponse : class, IMessage
    {
        try
        {
            return await stream.ResponseStream.MoveNext(Cancellation) ? Answer.Of(stream.ResponseStream.Current).ToString() : stream.GetStatus().ToString();
        }
        catch (RpcException exception)
        {
            return Answer.Of(exception).ToString();
        }
    }

    // The first response message, or the status if there is none.
    private static async Task<string> FirstAnswer(Server server, string service, string method, IMessage request, Metadata? headers)
    {
        var bytes = Marshallers.Create(value => value, value => value);
        using var call = server.Calls.AsyncDuplexStreamingCall(
            new Method<byte[], byte[]>(MethodType.DuplexStreaming, service, method, bytes, bytes),
            host: null,
            new CallOptions(headers, DateTime.UtcNow.AddSeconds(30), Cancellation));
        try
        {
            await call.RequestStream.WriteAsync(request.ToByteArray(), Cancellation);
            if (service != Watch.Descriptor.FullName)
            {
                await call.RequestStream.CompleteAsync();
            }

            return await call.ResponseStream.MoveNext(Cancellation) ? WatchResponse.Parser.ParseFrom(call.ResponseStream.Current).CancelReason : "an empty answer";
        }
        catch (RpcException exception)
        {
            return exception.Status.Detail;
        }
    }
}
