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

    // Aspire passes the properties of a connection in such variables.
    private const string AspireServices = "GRANARY_SERVICES";
    private const string AnyPort = "http://127.0.0.1:0";

    // The memory of the process is the application's. The system's page cache serves what does not fit.
    private const long MaxStoreMemoryBytes = 384 << 20;

    private static readonly string[] Wildcards = ["//0.0.0.0", "//[::]", "//:"];

    // They start the host to read its OpenAPI document, usually in a build.
    private static readonly string[] Tools = ["Microsoft.Extensions.ApiDescription.Tool", "Swashbuckle.AspNetCore.Cli", "NSwag.Commands"];

    private readonly string[] _confirmations = [];
    private readonly string[] _services = [];
    private readonly string[] _ignoredDirectories = [];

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
        var contentRoot = environment.ContentRootPath;
        UsedDirectories = new UsedDirectories(new DefaultDirectory(contentRoot), name: "", members: []);
        if (IsTool && ownsClient)
        {
            // Any setting may lead to real data: a directory, the members, a connection string.
            Server = Configure(new() { ["engine"] = "memory" }, environment);
            return;
        }

        IsNetworkTrusted = SettingsSection.SwitchOf(configuration, Exposure.Setting) is true;
        Remote = ownsClient ? ReadRemote(services.GetRequiredService<IOptions<GranaryClientOptions>>().Value, configuration) : null;
        var isEmbedded = ownsClient && Remote is null;
        IgnoredSettings = [.. isEmbedded ? SettingsSection.ServerVariables(configuration) : SettingsSection.Keys(configuration)];
        _confirmations = SettingsSection.ListOf(configuration, EmptyStart.Setting);
        _services = [.. new[] { EmptyStart.ServicesSetting, AspireServices }.SelectMany(key => SettingsSection.ListOf(configuration, key))];
        _ignoredDirectories = isEmbedded ? [] : [.. SettingsSection.DataDirectories(configuration, contentRoot)];
        if (isEmbedded)
        {
            var flags = IsTest ? TestSettings.Read(configuration, contentRoot) : SettingsSection.Read(configuration, contentRoot);
            if (!IsTest)
            {
                IgnoredProtection.RefuseVariables(configuration, flags);
            }

            ServerDirectories = [.. SettingsSection.ServerDirectories(configuration)];
            IsUnconfigured = flags.Count == 0;
            HasEngineSetting = flags.ContainsKey("engine");
            InstanceName = flags.GetValueOrDefault("name");
            Server = Configure(flags, environment);
        }
        else
        {
            SettingsSection.RefuseMisspelled(configuration);
        }

        IsRehearsal = Rehearsal.IsRequested(configuration, Server);
    }

    /// <summary>The settings of the server in this process; null if the store is elsewhere.</summary>
    public ServerOptions? Server { get; }

    /// <summary>The configured name of the server in this process; null for the default, which other instances may share.</summary>
    public string? InstanceName { get; }

    /// <summary>Null with a server in this process, or with a client that the application has created.</summary>
    public GranaryClientOptions? Remote { get; }

    /// <summary>Whether the data directory is one in the <see cref="DefaultDirectory"/>.</summary>
    public bool HasDefaultDirectory { get; private set; }

    /// <summary>Whether the state is in this instance's data directory, and not only a copy of it.</summary>
    public bool HasOwnStore => Server is { HasDataDirectory: true, Engine: not Engine.Postgres };

    public UsedDirectories UsedDirectories { get; private set; }

    /// <summary>The usual client port, if the server has no configured one and this was free.</summary>
    public PortReservation? ClientPort { get; private set; }

    /// <summary>The names of the settings that are meant for another kind of deployment.</summary>
    public string[] IgnoredSettings { get; } = [];

    /// <summary>Where the application has its store if it used to run as the server, with the server's settings.</summary>
    public string[] ServerDirectories { get; } = [];

    /// <summary>Whether the store may be open to other machines.</summary>
    public bool IsNetworkTrusted { get; }

    public bool IsUnconfigured { get; }

    public bool HasEngineSetting { get; }

    /// <summary>Whether the instance runs no reminder and delivers nothing, because its store is a copy of one that does.</summary>
    public bool IsRehearsal { get; }

    /// <summary>Whether a test or a tool runs the host.</summary>
    public bool IsTest { get; }

    /// <summary>Whether a tool runs the host only to inspect it.</summary>
    public bool IsTool { get; }

    /// <summary>Whether the silos of this process are one cluster, which needs one store.</summary>
    public bool IsTestCluster { get; }

    /// <summary>Whether no instance on another machine can use the store, and so be a silo of this cluster.</summary>
    public bool IsOnLoopback => Server is { } server && !server.ListenClientUrls.Concat(server.ListenPeerUrls).Any(Exposure.IsRemote);

    public static OrleansConfigurationException WrongConnection(Exception cause) =>
        new($"ConnectionStrings:{ConnectionName} cannot be used: {cause.Message}", cause);

    /// <summary>Returns why the application must not start empty, or null.</summary>
    public string? RefusalOf(EmptyStart start) => start.Refusal(_confirmations, DateOnly.FromDateTime(DateTime.UtcNow));

    /// <summary>Whether the settings say that two services share the store, so that one is not an earlier name of the other.</summary>
    public bool AreNeighbors(string service, string other) =>
        _services.Contains("*") || (_services.Contains(service) && _services.Contains(other));

    /// <summary>Returns the directories with a store that a connection string or a database has replaced.</summary>
    public List<string> ReplacedDirectories() =>
        HasOwnStore || Server?.Engine == Engine.Memory ? [] : UsedDirectories.WithStores(_ignoredDirectories);

    /// <summary>Returns the secret for the silo's ports and for a store that is elsewhere.</summary>
    /// <exception cref="OrleansConfigurationException">The secret cannot be used.</exception>
    public static ApplicationSecret SecretOf(IServiceProvider services) => services.GetRequiredService<Deployment>().Server is { } server
        ? new ApplicationSecret(ClientSettings.SecretOf(server.Secret?.Text, file: null, prefix: ""))
        : ApplicationSecret.Read(services);

    public void Dispose() => ClientPort?.Dispose();

    // By namespace, because Orleans registers generated classes for each assembly that is merely referenced.
    private static bool IsFrom(string space, IServiceCollection registrations) => registrations.Any(service =>
        (service.ImplementationType ?? service.ImplementationInstance?.GetType() ?? service.ImplementationFactory?.Method.DeclaringType)?
        .Namespace?.StartsWith(space, StringComparison.Ordinal) is true);

    // With Kestrel, the factory registers nothing of its own.
    private static bool IsInWebApplicationFactory(IHostEnvironment environment)
    {
        var loaded = AppDomain.CurrentDomain.GetAssemblies();
        var application = Array.Find(loaded, assembly => assembly.GetName().Name == environment.ApplicationName);
        var isStartedByAnotherProgram = application is { EntryPoint: not null } && application != Assembly.GetEntryAssembly();
        return isStartedByAnotherProgram && loaded.Any(static one => one.GetName().Name == "Microsoft.AspNetCore.Mvc.Testing");
    }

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

    private ServerOptions Configure(Dictionary<string, string> flags, IHostEnvironment environment)
    {
        flags.TryAdd("auto-compaction-mode", "adaptive");
        flags.TryAdd("auto-defrag-interval", "12h");
        var isInMemory = Has(flags, "engine", "memory");
        if (!isInMemory)
        {
            ChooseDirectory(flags, new DefaultDirectory(environment.ContentRootPath));
        }

        // The application itself needs no port, so another program on the usual one must not keep it from starting.
        var hasClientUrl = flags.ContainsKey("listen-client-urls") || flags.ContainsKey("advertise-client-urls");
        var hasSecret = flags.ContainsKey("secret") || flags.ContainsKey("secret-file");

        // The default port would let every program of the machine use the store.
        var hasClientPort = hasClientUrl || hasSecret || IsTest || environment.IsDevelopment();
        if (!hasClientUrl && hasClientPort)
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
            options = hasClientPort ? options : options with { ListenClientUrls = [], AdvertiseClientUrls = [] };
            if ((UnusedTls.Refusal(flags, options) ?? (IsNetworkTrusted ? null : Exposure.Refusal(options))) is { } refusal)
            {
                throw new OrleansConfigurationException($"Granary cannot start: {SettingsSection.WithKeys(refusal)}");
            }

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
        var name = flags.GetValueOrDefault("name");
        if (!flags.ContainsKey("data-dir"))
        {
            HasDefaultDirectory = true;
            flags["data-dir"] = defaults.Choose(name, mayKeepUnnamed: !isJoining && !Has(flags, "engine", "postgres"));
        }

        var members = flags.GetValueOrDefault("initial-cluster", "").Split(',', StringSplitOptions.RemoveEmptyEntries);
        UsedDirectories = new UsedDirectories(defaults, name ?? "", [.. members.Select(static member => member.Split('=')[0].Trim())]);
    }

    private static bool Has(Dictionary<string, string> flags, string name, string value) =>
        value.Equals(flags.GetValueOrDefault(name), StringComparison.OrdinalIgnoreCase);
}
