using System.Collections.Concurrent;
using System.Net.Http.Json;
using System.Text.Json.Nodes;

namespace Granary.Integration.Tests.Kubernetes;

/// <summary>Kubernetes on three Raft members that are restarted one at a time.</summary>
[Needs(Need.Kubernetes)]
public sealed class RollingRestartTests : IntegrationTest
{
    private const int Writers = 4;
    private const string Path = "/api/v1/namespaces/default/configmaps";

    private readonly ConcurrentQueue<string> _written = [];
    private readonly ConcurrentQueue<string> _errors = [];

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task No_create_or_update_fails()
    {
        await using var group = await MemberGroup.Start(Product.Granary, ClusterEngine.Raft, 3, Cancellation);
        var endpoints = string.Join(',', group.Servers.Select(static server => server.Address));
        await using var kubernetes = await ControlPlane.Start([$"--etcd-servers={endpoints}"], Cancellation);
        var restarts = RestartEach(group);
        await Task.WhenAll([restarts, .. Enumerable.Range(0, Writers).Select(writer => WriteUntil(restarts, kubernetes.Http, writer))]);

        Assert.True(_errors.IsEmpty, $"{string.Join('\n', _errors)}\n{group.Logs}");
        var updated = (await kubernetes.Get($"{Path}?labelSelector=updated", Cancellation))["items"]!.AsArray();
        Assert.Equal(_written.Order(), updated.Select(static item => (string)item!["metadata"]!["name"]!).Order());
    }

    // A follower is first and the leader second, so that both roles are stopped.
    private async Task RestartEach(MemberGroup group)
    {
        await AwaitMoreWrites();
        var leader = await group.AwaitLeader(Generous, Cancellation);
        var followers = group.Servers.Except([leader]).ToList();
        foreach (var server in (Server[])[followers[0], leader, followers[1]])
        {
            Assert.Equal(0, await server.Stop(Cancellation));
            await AwaitMoreWrites();
            await server.StartAgain(Cancellation);
            await AwaitMoreWrites();
        }
    }

    private Task AwaitMoreWrites()
    {
        var target = _written.Count + 50;
        return Eventually.Holds("more objects are written", () => Task.FromResult(_written.Count >= target), Generous, Cancellation);
    }

    // Nothing is retried. An update names the version that it replaces, so a write that took effect twice is a conflict.
    private async Task WriteUntil(Task done, HttpClient http, int writer)
    {
        for (var number = 0; !done.IsCompleted; number++)
        {
            var name = $"{writer}-{number}";
            var map = new { apiVersion = "v1", kind = "ConfigMap", metadata = new { name } };
            if (await ObjectOf(http.PostAsJsonAsync(Path, map, Cancellation)) is { } created)
            {
                created["metadata"]!["labels"] = new JsonObject { ["updated"] = "yes" };
                await ObjectOf(http.PutAsJsonAsync($"{Path}/{name}", created, Cancellation));
                _written.Enqueue(name);
            }
        }
    }

    private async Task<JsonNode?> ObjectOf(Task<HttpResponseMessage> request)
    {
        using var response = await request;
        var body = await response.Content.ReadAsStringAsync(Cancellation);
        if (!response.IsSuccessStatusCode)
        {
            _errors.Enqueue($"{DateTime.UtcNow:O} {response.RequestMessage!.Method} {body.Trim()}");
            return null;
        }

        return JsonNode.Parse(body);
    }
}
