using System.Reflection;
using System.Reflection.Emit;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Orleans;
using Orleans.Hosting;
using Orleans.Runtime;
using Orleans.Serialization.Configuration;

namespace Granary.Orleans.Tests;

/// <summary>Classes whose implicit subscription would receive nothing.</summary>
public sealed class SubscriberClassTests
{
    [Fact]
    public async Task A_subscriber_of_keys_fails_the_start_of_a_silo_without_durable_subscriptions()
    {
        var refusal = await RefusalOf(ToldGrain.AddTo);

        Assert.Contains("told", refusal, StringComparison.Ordinal);
        Assert.Contains("AddGranaryDurableSubscriptions()", refusal, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_subscriber_without_a_grain_interface_fails_the_start_unless_it_is_the_base_of_a_grain()
    {
        // In this assembly, such a class would fail the silos of all tests.
        var module = AssemblyBuilder.DefineDynamicAssembly(new AssemblyName("Subscribers"), AssemblyBuilderAccess.Run)
            .DefineDynamicModule("Subscribers");
        DefineSubscriber("Keyless");
        module.DefineType("Derived", TypeAttributes.Public, DefineSubscriber("Parent"), [typeof(IGrainWithStringKey)]).CreateType();
        var manifest = module.DefineType("Manifest", TypeAttributes.Public, typeof(EmptyManifest)).CreateType();

        var refusal = await RefusalOf(silo => silo.Services.AddSingleton(typeof(IConfigureOptions<TypeManifestOptions>), manifest));

        Assert.Contains("of Keyless, so", refusal, StringComparison.Ordinal);
        Assert.Contains(nameof(IGrainWithStringKey), refusal, StringComparison.Ordinal);

        Type DefineSubscriber(string name)
        {
            var type = module.DefineType(name, TypeAttributes.Public, typeof(Grain));
            var attribute = typeof(ImplicitStreamSubscriptionAttribute).GetConstructor([typeof(string), typeof(string)])!;
            type.SetCustomAttribute(new CustomAttributeBuilder(attribute, ["orders", null]));
            return type.CreateType();
        }
    }

    private static async Task<string> RefusalOf(Action<ISiloBuilder> configure)
    {
        var builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Services.AddGranaryClient(static options => options.Endpoints.Add("http://127.0.0.1:1"));
        builder.UseOrleans(silo => configure(silo
            .UseLocalhostClustering(TestSupport.LoopbackPorts.Take(), TestSupport.LoopbackPorts.Take())
            .UseGranaryLeaseProvider()));
        using var host = builder.Build();
        var refusal = await Assert.ThrowsAsync<OrleansConfigurationException>(() => host.StartAsync(TestContext.Current.CancellationToken));
        return refusal.Message;
    }

    /// <summary>What Orleans generates for an assembly in which it finds nothing.</summary>
    public class EmptyManifest : IConfigureOptions<TypeManifestOptions>
    {
        public void Configure(TypeManifestOptions options)
        {
        }
    }
}
