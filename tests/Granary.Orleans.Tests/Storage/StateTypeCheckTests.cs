using Granary.Orleans.Models;
using Microsoft.Extensions.DependencyInjection;
using Orleans;
using Orleans.Configuration;
using Orleans.Providers;
using Orleans.Runtime;
using Orleans.Storage;
using static Granary.Orleans.Tests.Storage.AttributedStates;

namespace Granary.Orleans.Tests.Storage;

/// <summary>Orleans runs the check before the silo uses its store. The grain classes are private, so other silos lack them.</summary>
public sealed class StateTypeCheckTests
{
    [Fact]
    public void The_start_names_each_member_that_cannot_be_stored_with_its_remedy()
    {
        var refusal = Assert.Throws<OrleansConfigurationException>(() => Validate<UnfitGrain>(static _ => { }));

        Assert.Collection(
            refusal.Message.Split('\n').Order(StringComparer.Ordinal),
            static line => Assert.Matches(@"UnfitGrain, Cached\._byName .*\[OnDeserialized\].*\[JsonInclude\]", line),
            static line => Assert.Matches(@"Masked\._number .*Card.*\[NonSerialized\]", line),
            static line => Assert.Matches(@"Unfit\.Work .*Task is not data.*\[JsonIgnore\]", line),
            static line => Assert.Matches(@"Unfit\._callback .*Func<Int32> is not data.*\[NonSerialized\]", line),
            static line => Assert.Matches(@"Unfit\._logger .*is a service.*\[NonSerialized\]", line));
    }

    [Fact]
    public void A_state_that_another_storage_or_serializer_takes_does_not_stop_it()
    {
        Assert.Null(Record.Exception(() => Validate<ElsewhereGrain>(static _ => { })));
        Assert.Null(Record.Exception(() => Validate<UnfitGrain>(
            static services => services.AddSingleton<IGrainStorageSerializer, OrleansGrainStorageSerializer>())));
    }

    [Fact]
    public void A_state_that_no_class_declares_fails_its_write() => StoredFieldTests.AssertRefused(new Unfit(), "is not data");

    private static void Validate<TGrain>(Action<IServiceCollection> configure)
    {
        var silo = StateSerializers.BuildSilo(services =>
        {
            services.AddGranaryClient(static options => options.Endpoints.Add("http://127.0.0.1:1"));
            services.Configure<GrainTypeOptions>(static types => types.Classes.Add(typeof(TGrain)));
            configure(services);
        });
        silo.GetServices<IConfigurationValidator>().OfType<StateTypeCheck>().Single().ValidateConfiguration();
    }

    private sealed class UnfitGrain : Grain<Unfit>;

    [StorageProvider(ProviderName = "elsewhere")]
    private sealed class ElsewhereGrain : Grain<Unfit>;
}
