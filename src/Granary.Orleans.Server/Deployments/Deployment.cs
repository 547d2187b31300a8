using System.Net;
using System.Reflection;
using Granary.Aspire;
using Granary.Client;
using Granary.Hosting.Membership;
using Granary.Hosting.Startup;
using Granary.Settings;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Options;

namespace Granary.Orleans.Server.Deployments;

/// <summary>Where the application's store is, according to its configuration and its kind of host.</summary>
internal sealed class Deployment
{
    private const string ConnectionName = "granary";
    private const string AnyPort = "http://127.0.0.1:0";

    private static readonly string[] Wildcards = ["//0.0.0.0", "//[::]", "//:"];

    /// <exception cref="OrleansConfigurationException">A setting is wrong. The message names it.</exception>
    public Deployment(IServiceProvider services, IServiceCollection registrations, ServiceDescriptor ownClient)
    {
        var configuration = services.GetRequiredService<IConfiguration>();
        var environment = services.GetRequiredService<IHostEnvironment>();
        IsTestCluster = IsFrom("Orleans.TestingHost", registrations);
        IsTest = IsTestCluster || IsFrom("Microsoft.AspNetCore.TestHost", registrations) || IsInWebApplicationFactory(environment);
        var ownsClient = registrations.Effective<IGranaryClient>() == ownClient;
        Remote = ownsClient ? ReadRemote(services.GetRequiredService<IOptions<GranaryClientOptions>>().Value, configuration) : null;
        var isEmbedded = ownsClient && Remote is null;
        IgnoredSettings = [.. isEmbedded ? SettingsSection.ServerVariables(configuration) : SettingsSection.Keys(configuration)];
        if (isEmbedded)
        {
            var root = environment.ContentRootPath;
            var flags = SettingsSection.Read(configuration, root);
            IsUnconfigured = flags.Count == 0;
            DefaultDirectory = flags.ContainsKey("data-dir") ? null : Path.Combine(root, ".granary");
            Server = SettingsSection.Parse(WithDefaults(flags));
        }
    }

    /// <summary>The settings of the server in this process; null if the store is elsewhere.</summary>
    public ServerOptions? Server { get; }

    /// <summary>Null with a server in this process, or with a client that the application has created.</summary>
    public GranaryClientOptions? Remote { get; }

    /// <summary>The parent of the data directory, unless that is configured.</summary>
    public string? DefaultDirectory { get; }

    /// <summary>The names of the settings that are meant for another kind of deployment.</summary>
    public string[] IgnoredSettings { get; }

    public bool IsUnconfigured { get; }

    public bool IsTest { get; }

    /// <summary>Whether the silos of this process are one cluster, which needs one store.</summary>
    public bool IsTestCluster { get; }

    /// <summary>Whether no instance on another machine can use the store, and so be a silo of this cluster.</summary>
    public bool IsOnLoopback => Server is { } server
        && server.ListenClientUrls.Concat(server.ListenPeerUrls).All(static url => url.EndPoint is null || IsLoopback(url.EndPoint));

    public static OrleansConfigurationException WrongConnection(Exception cause) =>
        new($"ConnectionStrings:{ConnectionName} cannot be used: {cause.Message}", cause);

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

    private Dictionary<string, string> WithDefaults(Dictionary<string, string> flags)
    {
        flags.TryAdd("auto-compaction-mode", "adaptive");

        // Tests run in parallel, and must not touch the developer's data.
        if (IsTest && !flags.ContainsKey("initial-cluster") && flags.TryAdd("engine", "memory"))
        {
            Array.ForEach(["data-dir", "listen-client-urls", "advertise-client-urls"], flag => flags.Remove(flag));
            flags = flags.Where(static flag => !flag.Key.StartsWith("backup-", StringComparison.Ordinal)).ToDictionary();
        }

        var isInMemory = "memory".Equals(flags.GetValueOrDefault("engine"), StringComparison.OrdinalIgnoreCase);
        if (DefaultDirectory is not null && !isInMemory)
        {
            flags["data-dir"] = Path.Combine(DefaultDirectory, flags.GetValueOrDefault("name", "default"));
        }

        // The application itself needs no port, so another program on the usual one must not keep it from starting.
        if (!flags.ContainsKey("listen-client-urls") && !flags.ContainsKey("advertise-client-urls")
            && (IsTest || isInMemory || PeerEndpoint.WhyNotFree(ListenUrl.Default.EndPoint!) is not null))
        {
            flags["listen-client-urls"] = AnyPort;
        }

        // Others cannot connect to a wildcard, so the server asks for the advertised URL.
        if (flags.TryGetValue("listen-client-urls", out var urls) && !Wildcards.Any(urls.Contains))
        {
            flags.TryAdd("advertise-client-urls", urls);
        }

        return flags;
    }
}
