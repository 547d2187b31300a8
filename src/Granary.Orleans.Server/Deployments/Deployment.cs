using System.Net;
using System.Reflection;
using Granary.Aspire;
using Granary.Client;
using Granary.Hosting.Startup;
using Granary.Settings;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Options;

namespace Granary.Orleans.Server.Deployments;

/// <summary>Where the application's store is, according to its configuration and its kind of host.</summary>
internal sealed class Deployment : IDisposable
{
    private const string ConnectionName = "granary";
    private const string AnyPort = "http://127.0.0.1:0";

    // The memory of the process is the application's. The system's page cache serves what does not fit.
    private const long MaxStoreMemoryBytes = 384 << 20;

    private static readonly string[] Wildcards = ["//0.0.0.0", "//[::]", "//:"];

    // They start the host to read its OpenAPI document, usually in a build.
    private static readonly string[] Tools = ["Microsoft.Extensions.ApiDescription.Tool", "Swashbuckle.AspNetCore.Cli", "NSwag.Commands"];

    /// <exception cref="OrleansConfigurationException">A setting is wrong. The message names it.</exception>
    public Deployment(IServiceProvider services, IServiceCollection registrations, ServiceDescriptor ownClient)
    {
        var configuration = services.GetRequiredService<IConfiguration>();
        var environment = services.GetRequiredService<IHostEnvironment>();
        IsTestCluster = IsFrom("Orleans.TestingHost", registrations);
        IsTool = Tools.Any(tool => IsFrom(tool, registrations));
        IsTest = IsTestCluster || IsTool || IsFrom("Microsoft.AspNetCore.TestHost", registrations)
            || IsInWebApplicationFactory(environment);
        var ownsClient = registrations.Effective<IGranaryClient>() == ownClient;
        if (IsTool && ownsClient)
        {
            // Any setting may lead to real data: a directory, the members, a connection string.
            Server = Configure([], environment.ContentRootPath);
            return;
        }

        Remote = ownsClient ? ReadRemote(services.GetRequiredService<IOptions<GranaryClientOptions>>().Value, configuration) : null;
        var isEmbedded = ownsClient && Remote is null;
        IgnoredSettings = [.. isEmbedded ? SettingsSection.ServerVariables(configuration) : SettingsSection.Keys(configuration)];
        if (isEmbedded)
        {
            var flags = SettingsSection.Read(configuration, environment.ContentRootPath);
            IsUnconfigured = flags.Count == 0;
            HasEngineSetting = flags.ContainsKey("engine");
            Server = Configure(flags, environment.ContentRootPath);
        }
    }

    /// <summary>The settings of the server in this process; null if the store is elsewhere.</summary>
    public ServerOptions? Server { get; }

    /// <summary>Null with a server in this process, or with a client that the application has created.</summary>
    public GranaryClientOptions? Remote { get; }

    /// <summary>The parent of the data directory; null if that is configured, or if there is none.</summary>
    public DefaultDirectory? DefaultDirectory { get; private set; }

    /// <summary>If the data directory is new: the default directories that have the data of other settings.</summary>
    public string[] HiddenStores { get; private set; } = [];

    /// <summary>The usual client port, if the server has no configured one and this was free.</summary>
    public PortReservation? ClientPort { get; private set; }

    /// <summary>The names of the settings that are meant for another kind of deployment.</summary>
    public string[] IgnoredSettings { get; } = [];

    public bool IsUnconfigured { get; }

    public bool HasEngineSetting { get; }

    /// <summary>Whether a test or a tool runs the host.</summary>
    public bool IsTest { get; }

    /// <summary>Whether a tool runs the host only to inspect it.</summary>
    public bool IsTool { get; }

    /// <summary>Whether the silos of this process are one cluster, which needs one store.</summary>
    public bool IsTestCluster { get; }

    /// <summary>Whether no instance on another machine can use the store, and so be a silo of this cluster.</summary>
    public bool IsOnLoopback => Server is { } server
        && server.ListenClientUrls.Concat(server.ListenPeerUrls).All(static url => url.EndPoint is null || IsLoopback(url.EndPoint));

    public static OrleansConfigurationException WrongConnection(Exception cause) =>
        new($"ConnectionStrings:{ConnectionName} cannot be used: {cause.Message}", cause);

    public void Dispose() => ClientPort?.Dispose();

    private static bool IsLoopback(IPEndPoint endpoint) => IPAddress.IsLoopback(endpoint.Address);

    // By namespace, because Orleans registers generated classes for each assembly that is merely referenced.
    private static bool IsFrom(string space, IServiceCollection registrations) => registrations.Any(service =>
        (service.ImplementationType ?? service.ImplementationInstance?.GetType() ?? service.ImplementationFactory?.Method.DeclaringType)?
        .Namespace?.StartsWith(space, StringComparison.Ordinal) is true);

    // With Kestrel, the factory registers nothing of its own.
    private static bool IsInWebApplicationFactory(IHostEnvironment environment) =>
        environment.ApplicationName != Assembly.GetEntryAssembly()?.GetName().Name
        && AppDomain.CurrentDomain.GetAssemblies().Any(static loaded => loaded.GetName().Name == "Microsoft.AspNetCore.Mvc.Testing");

    private static GranaryClientOptions? ReadRemote(GranaryClientOptions options, IConfiguration configuration)
    {
        try
        {
            if (options.Endpoints.Count == 0 && ConnectionStrings.Of(configuration, ConnectionName) is { Length: > 0 } connectionString)
            {
                options.UseConnectionString(connectionString);
                return options;
            }
        }
        catch (Exception exception) when (exception is ArgumentException or FormatException)
        {
            throw WrongConnection(exception);
        }

        return options.Endpoints.Count > 0 ? options : null;
    }

    private ServerOptions Configure(Dictionary<string, string> flags, string contentRoot)
    {
        flags.TryAdd("auto-compaction-mode", "adaptive");

        // Tests run in parallel, and must not touch the developer's data.
        if (IsTest && !flags.ContainsKey("initial-cluster") && flags.TryAdd("engine", "memory"))
        {
            Array.ForEach(["data-dir", "listen-client-urls", "advertise-client-urls"], flag => flags.Remove(flag));
            flags = flags.Where(static flag => flag.Key.Split('-')[0] is not ("backup" or "restore")).ToDictionary();
        }

        var isInMemory = Has(flags, "engine", "memory");
        if (!isInMemory)
        {
            ChooseDirectory(flags, new DefaultDirectory(contentRoot));
        }

        // The application itself needs no port, so another program on the usual one must not keep it from starting.
        var hasClientUrl = flags.ContainsKey("listen-client-urls") || flags.ContainsKey("advertise-client-urls");
        if (!hasClientUrl)
        {
            ClientPort = IsTest || isInMemory ? null : PortReservation.TryTake(ListenUrl.Default.EndPoint!.Port);
            flags["listen-client-urls"] = ClientPort is null ? AnyPort : ListenUrl.Default.Text;
        }

        // Others cannot connect to a wildcard, so the server asks for the advertised URL.
        if (flags.TryGetValue("listen-client-urls", out var urls) && !Wildcards.Any(urls.Contains))
        {
            flags.TryAdd("advertise-client-urls", urls);
        }

        try
        {
            var options = SettingsSection.Parse(flags);
            return options with
            {
                CacheGrowthBytes = Math.Clamp(MaxStoreMemoryBytes - options.StoreMemoryBytes, 0, options.CacheGrowthBytes),
                HasPrivateClientUrl = !hasClientUrl && !flags.ContainsKey("host-whitelist"),

                // A database's capacity is unknown.
                IsQuotaFromDisk = !flags.ContainsKey("quota-backend-bytes") && !isInMemory && !Has(flags, "engine", "postgres"),
            };
        }
        catch (OrleansConfigurationException)
        {
            Dispose();
            throw;
        }
    }

    private void ChooseDirectory(Dictionary<string, string> flags, DefaultDirectory defaults)
    {
        var isJoining = Has(flags, "initial-cluster-state", "existing") || Has(flags, "read-replica", "true");
        if (!flags.TryGetValue("data-dir", out var directory))
        {
            DefaultDirectory = defaults;
            var mayKeepUnnamed = !isJoining && !IsTest && !Has(flags, "engine", "postgres");
            directory = flags["data-dir"] = defaults.Choose(flags.GetValueOrDefault("name"), mayKeepUnnamed);
        }

        if (!isJoining && !DefaultDirectory.HasStore(directory))
        {
            // The members of one cluster may share a content root.
            var members = flags.GetValueOrDefault("initial-cluster", "").Split(',').Select(static member => member.Split('=')[0].Trim());
            HiddenStores = [.. defaults.Stores().Except(members.Select(name => defaults.Choose(name, mayKeepUnnamed: false)))];
        }
    }

    private static bool Has(Dictionary<string, string> flags, string name, string value) =>
        value.Equals(flags.GetValueOrDefault(name), StringComparison.OrdinalIgnoreCase);
}
