using Granary.Client;
using Granary.Orleans.Activations;
using Granary.Orleans.Clustering;
using Granary.Orleans.Reminders;
using Granary.Orleans.Storage;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans;
using Orleans.Runtime;
using Orleans.Storage;

namespace Granary.Orleans.Moving;

/// <summary>The providers that the application had registered before the move. Each is null if it has no data to move.</summary>
/// <remarks>They keep their names and options, because either can be a part of their keys.</remarks>
internal sealed class OldProviders : IAsyncDisposable, IDisposable
{
    private readonly IServiceCollection _registrations;
    private readonly IServiceProvider _services;
    private readonly GranaryClient? _oldStore;

    public OldProviders(GranaryMoveOptions options, IServiceCollection registrations, IServiceProvider services)
    {
        _registrations = registrations;
        _services = services;
        if (options.OldStore is { } connectionString)
        {
            var client = new GranaryClientOptions { LoggerFactory = services.GetService<ILoggerFactory>() };
            client.UseConnectionString(connectionString);
            _oldStore = new GranaryClient(client);
        }
    }

    /// <summary>The client of <see cref="GranaryMoveOptions.OldStore"/>.</summary>
    public IGranaryClient? Store => _oldStore;

    public IReminderTable? Reminders => field ??= Choose<IReminderTable, GranaryReminderTable>(name: null);

    public IMembershipTable? Membership => field ??= Choose<IMembershipTable, GranaryMembershipTable>(name: null);

    public StoragePair? Storage(string name)
    {
        var options = _services.GetRequiredService<IOptionsMonitor<GranaryGrainStorageOptions>>().Get(name);
        if (Choose<IGrainStorage, GranaryGrainStorage>(name, name, options) is not { } old)
        {
            return null;
        }

        UnitSource units = _services.GetRequiredService<UnitsOfWork>().Of;
        var own = ActivatorUtilities.CreateInstance<GranaryGrainStorage>(_services, name, options, units);
        return new StoragePair(name, own, options.GrainStorageSerializer, old) { OldOptions = OptionsOf(old, name) };
    }

    public ValueTask DisposeAsync() => _oldStore?.DisposeAsync() ?? default;

    public void Dispose() => _oldStore?.Dispose();

    private List<IStorageProviderSerializerOptions> OptionsOf(IGrainStorage provider, string name) =>
    [
        .. _registrations
            .Select(static service => service.ServiceType)
            .Where(static type => type.IsConstructedGenericType && type.GetGenericTypeDefinition() == typeof(IConfigureOptions<>))
            .Select(static type => type.GenericTypeArguments[0])
            .Distinct()
            .Where(options => options.Assembly == provider.GetType().Assembly)
            .Where(static options => options.IsAssignableTo(typeof(IStorageProviderSerializerOptions)))
            .Select(options => _services.GetRequiredService(typeof(IOptionsMonitor<>).MakeGenericType(options)))
            .Select(monitor => ((IOptionsMonitor<IStorageProviderSerializerOptions>)monitor).Get(name)),
    ];

    private TService? Choose<TService, TOwn>(string? name, params object[] arguments)
        where TService : class
        where TOwn : TService
    {
        return ReplacedService<TService>.Find(_services, name) switch
        {
            TOwn => _oldStore is null ? null : ActivatorUtilities.CreateInstance<TOwn>(_services, [.. arguments, _oldStore]),
            { } other when !RegisteredProviders.IsVolatile(other) => other,
            _ => null,
        };
    }
}
