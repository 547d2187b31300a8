namespace Granary.Integration.Tests.Kubernetes;

/// <summary>Logins with the service account tokens of a real API server.</summary>
[Needs(Need.Etcd, Need.Kubernetes)]
public sealed class ServiceAccountTests : IntegrationTest
{
    [Fact]
    public async Task Tokens_are_accepted_across_key_rotations()
    {
        // As on many managed clusters, nothing listens at the advertised jwks_uri.
        await using var store = await Server.Start(Product.Granary, Cancellation, "--engine=memory");
        await using var kubernetes = await ControlPlane.Start(
            [$"--etcd-servers={store.Address}", $"--service-account-jwks-uri=https://127.0.0.1:{LoopbackPorts.Take()}/keys"], Cancellation);
        await kubernetes.Kubectl(Cancellation, "create", "namespace", "shop");
        await kubernetes.Kubectl(Cancellation, "create", "serviceaccount", "web", "--namespace=shop");
        await kubernetes.Kubectl(Cancellation, "create", "serviceaccount", "granary", "--namespace=kube-system");

        var ownToken = Path.Combine(store.Home, "token");
        await RenewOwnToken();
        var flag = $"--oidc-issuer=name=k8s,url={kubernetes.Address},audience=granary,groups-claim=kubernetes.io.namespace";
        var access = $"ca-file={kubernetes.CaFile},bearer-token-file={ownToken}";
        await AssertLogs(flag, "its certificate is not trusted");
        await AssertLogs($"{flag},{access}", "/keys: Connection refused");
        await using var server = await Server.Start(
            Product.Granary, Cancellation, "--engine=memory", $"{flag},{access},jwks-url={kubernetes.Address}/openid/v1/jwks");
        await AuthSetup.Enable(server, Cancellation, "oidc-group:k8s:shop");

        var first = await Token("shop", "web", "--audience=granary");
        Assert.Matches("user: +oidc:k8s:system:serviceaccount:shop:web\nroles: +app", await WhoAmI(first));
        Assert.Matches("^OK", await Put(first));
        Assert.Matches("permission denied", await Put(await Token("kube-system", "granary", "--audience=granary")));
        Assert.Matches("its audience .* is not \"granary\"", await WhoAmI(await Token("shop", "web")));

        var second = await Rotate();
        Assert.Matches("^OK", await Put(first));
        await Rotate();
        Assert.Matches("^OK", await Put(second));
        Assert.Matches("authentication failed", await Put(first));

        async Task<string> Rotate()
        {
            await kubernetes.RotateServiceAccountKey(Cancellation);
            await RenewOwnToken();
            var token = await Token("shop", "web", "--audience=granary");
            Assert.Matches("^OK", await Put(token));
            return token;
        }

        async Task RenewOwnToken() => await File.WriteAllTextAsync(ownToken, await Token("kube-system", "granary"), Cancellation);

        Task<string> Token(string space, string account, params string[] flags) =>
            kubernetes.Kubectl(Cancellation, ["create", "token", account, $"--namespace={space}", .. flags]);

        async Task<string> Put(string token) =>
            (await Tool.Etcdctl(server, Cancellation, $"--user=oidc-token:{token}", "put", "app/a", "1")).All;

        async Task<string> WhoAmI(string token) =>
            (await Tool.End(
                Tool.StartGranary("whoami", $"--endpoints={server.Endpoint}", "--token-file=/dev/stdin"), Cancellation, token)).All;
    }

    private static async Task AssertLogs(string flag, string reason)
    {
        await using var server = await Server.Start(Product.Granary, Cancellation, "--engine=memory", flag);
        await Eventually.Holds(
            reason, () => Task.FromResult(server.Log.Contains(reason, StringComparison.Ordinal)), Generous, Cancellation);
    }
}
