namespace Granary.Integration.Tests.Kubernetes;

/// <summary>Kubernetes moves from an etcd to a Granary that has imported it.</summary>
[Needs(Need.Etcd, Need.Kubernetes)]
public sealed class MigrationTests : IntegrationTest
{
    [Fact]
    public async Task Work_that_started_on_etcd_finishes_on_Granary()
    {
        await using var granary = Server.NotStarted(Product.Granary);
        await using (var etcd = await Server.Start(Product.Etcd, Cancellation))
        {
            await using (var before = await ControlPlane.Start([$"--etcd-servers={etcd.Address}"], Cancellation))
            {
                await before.Kubectl(Cancellation, "create", "configmap", "settings", "--from-literal=color=blue");
                await before.Kubectl(Cancellation, "create", "deployment", "web", "--image=web", "--replicas=2");
                await Eventually.Holds(
                    "its pods are there", async () => await before.Count(Cancellation, "pods") == 2, Generous, Cancellation);
            }

            var import = await Tool.Granary(Cancellation, "import", "--from", etcd.Address, "--data-dir", granary.DataDirectory);
            Assert.True(import.ExitCode == 0, import.All);
        }

        await granary.StartAgain(Cancellation);
        await using var after = await ControlPlane.Start([$"--etcd-servers={granary.Address}"], Cancellation);
        Assert.Equal("blue", await after.Kubectl(Cancellation, "get", "configmap", "settings", "--output=jsonpath={.data.color}"));
        await after.Kubectl(Cancellation, "scale", "deployment", "web", "--replicas=5");
        await Eventually.Holds("there are more pods", async () => await after.Count(Cancellation, "pods") == 5, Generous, Cancellation);
    }
}
