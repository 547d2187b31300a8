namespace Granary.Aspire.Tests;

/// <summary>What the hosting package adds to an application's model. No process is started.</summary>
public sealed class ModelTests
{
    private readonly IDistributedApplicationBuilder _builder = Builder();

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task An_executable_runs_the_program_on_the_path_in_memory_and_on_loopback()
    {
        var store = Allocate(_builder.AddGranary("store"), 4001);

        Assert.Equal("granary", store.Resource.Command);
        Assert.Equal(
            ["--name=store", "--listen-client-urls=http://localhost:5001", "--advertise-client-urls=http://localhost:4001", "--engine=memory"],
            await Arguments(store));
    }

    [Theory]
    [InlineData("tools/granary", true)]
    [InlineData("granary-next", false)]
    public void A_programs_path_is_relative_to_the_app_host_but_a_bare_name_is_not(string program, bool isPath) => Assert.Equal(
        isPath ? Path.Combine(_builder.AppHostDirectory, program) : program, _builder.AddGranary("store", program: program).Resource.Command);

    [Theory]
    [InlineData(null, "store.granary")]
    [InlineData("data/", "data")]
    public async Task A_data_directory_replaces_the_memory_engine(string? path, string expected)
    {
        var arguments = await Arguments(Allocate(_builder.AddGranary("store").WithDataDirectory(path), 4001));

        Assert.Contains($"--data-dir={Path.Combine(_builder.AppHostDirectory, expected)}", arguments);
        Assert.DoesNotContain("--engine=memory", arguments);
    }

    [Fact]
    public void Two_servers_cannot_share_a_data_directory()
    {
        _builder.AddGranary("first").WithDataDirectory("data");

        var error = Assert.Throws<ArgumentException>(() => _builder.AddGranary("second").WithDataDirectory("./data/"));
        Assert.Contains("the data directory of the resource first", error.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("granary-that-is-not-installed", "is not on PATH")]
    [InlineData("missing/granary", "does not exist")]
    public async Task A_missing_program_is_reported_with_the_remedy(string program, string cause)
    {
        var store = _builder.AddGranary("store", program: program);
        await using var app = _builder.Build();

        var error = await Assert.ThrowsAsync<DistributedApplicationException>(
            () => _builder.Eventing.PublishAsync(new BeforeResourceStartedEvent(store.Resource, app.Services), Cancellation));
        Assert.Contains($"{program} {cause}. Install Granary, or pass its path", error.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_reference_passes_a_connection_string_that_the_client_accepts(bool isContainer)
    {
        var variables = await Variables(Consumer().WithReference(Add(isContainer)));

        var options = new GranaryClientOptions();
        options.UseConnectionString(variables["ConnectionStrings__store"]);
        Assert.Equal(["http://localhost:4001"], options.Endpoints);
        Assert.Equal(("localhost", "4001", "http://localhost:4001"), (variables["STORE_HOST"], variables["STORE_PORT"], variables["STORE_URI"]));
    }

    [Theory]
    [InlineData(false, false, "*")]
    [InlineData(true, false, null)]
    [InlineData(true, true, "shop,billing")]
    public async Task A_reference_names_the_services_that_may_share_the_store(bool isDurable, bool isListed, string? expected)
    {
        var store = Allocate(_builder.AddGranary("granary"), 4001);
        var consumer = Consumer().WithReference(store);
        if (isDurable)
        {
            store.WithDataDirectory();
        }

        if (isListed)
        {
            store.WithServices("shop", "billing");
        }

        Assert.Equal(expected, (await Variables(consumer)).GetValueOrDefault("GRANARY_SERVICES"));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Orleans_selects_the_granary_providers(bool isContainer)
    {
        var store = Add(isContainer);
        var orleans = _builder.AddOrleans("orleans")
            .WithClustering(store).WithGrainStorage("Default", store).WithReminders(store).WithGrainDirectory("Default", store);
        var silo = Consumer().WithReference(orleans);
        AllocateEndpoints(silo.Resource, 4002);

        var variables = await Variables(silo);
        Assert.All(
            ["Clustering", "GrainStorage__Default", "Reminders", "GrainDirectory__Default"],
            provider => Assert.Equal(("Granary", "store"), (variables[$"Orleans__{provider}__ProviderType"], variables[$"Orleans__{provider}__ServiceKey"])));
        Assert.Equal("http://localhost:4001", variables["ConnectionStrings__store"]);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_server_has_one_http2_endpoint_and_a_health_check(bool isContainer)
    {
        var resource = isContainer ? (IResource)_builder.AddGranaryContainer("store", "granary", port: 4001).Resource : _builder.AddGranary("store", port: 4001).Resource;

        var endpoint = Assert.Single(resource.Annotations.OfType<EndpointAnnotation>());
        Assert.Equal(("http", "http2", 4001, isContainer ? 2379 : null), (endpoint.UriScheme, endpoint.Transport, endpoint.Port, endpoint.TargetPort));
        Assert.Contains("/readyz", Assert.Single(resource.Annotations.OfType<HealthCheckAnnotation>()).Key, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Tracing_follows_the_dashboards_settings()
    {
        _builder.Configuration["AppHost:OtlpApiKey"] = "key";

        var variables = await Variables(Add(isContainer: false));
        Assert.Equal("true", variables["ETCD_ENABLE_DISTRIBUTED_TRACING"]);
        Assert.Equal(_builder.Configuration["ASPIRE_DASHBOARD_OTLP_ENDPOINT_URL"], variables["ETCD_DISTRIBUTED_TRACING_ADDRESS"]);
        Assert.Equal(variables["OTEL_SERVICE_NAME"], variables["ETCD_DISTRIBUTED_TRACING_SERVICE_NAME"]);
        Assert.Equal(variables["OTEL_RESOURCE_ATTRIBUTES"], $"service.instance.id={variables["ETCD_DISTRIBUTED_TRACING_INSTANCE_ID"]}");
        Assert.Equal("x-otlp-api-key=key", variables["OTEL_EXPORTER_OTLP_HEADERS"]);
    }

    [Fact]
    public async Task Tracing_is_off_if_the_dashboard_receives_only_http()
    {
        AllocateEndpoints(_builder.AddExecutable("aspire-dashboard", "dashboard", ".").WithHttpEndpoint(name: "otlp-http").Resource, 4002);

        var variables = await Variables(Add(isContainer: false));
        Assert.Equal("http/protobuf", variables["OTEL_EXPORTER_OTLP_PROTOCOL"]);
        Assert.DoesNotContain("ETCD_ENABLE_DISTRIBUTED_TRACING", variables.Keys);
    }

    [Fact]
    public async Task A_published_container_gets_the_images_port_and_data_directory_and_no_tracing()
    {
        var builder = Builder("--operation=publish");
        var store = builder.AddGranaryContainer("store", "registry.example/granary:0.1.0").WithDataVolume("state");

        Assert.True(store.Resource.TryGetContainerImageName(out var image));
        Assert.Equal("registry.example/granary:0.1.0", image);
        var configuration = await Evaluate(store);
        Assert.Equal(
            ["--name=store", "--listen-client-urls=http://0.0.0.0:{store.bindings.http.targetPort}", "--advertise-client-urls={store.bindings.http.url}", "--data-dir=/data"],
            configuration.Arguments.Select(static argument => argument.Value));
        Assert.Empty(configuration.EnvironmentVariables);

        var mount = Assert.Single(store.Resource.Annotations.OfType<ContainerMountAnnotation>());
        Assert.Equal(("state", ContainerMountType.Volume), (mount.Source, mount.Type));
        var dockerfile = await File.ReadAllLinesAsync(Path.Combine(Repository.Root, "silo-config/container/Dockerfile"), Cancellation);
        Assert.Contains($"VOLUME {mount.Target}", dockerfile);
        Assert.Contains($"EXPOSE {store.Resource.PrimaryEndpoint.TargetPort}", dockerfile);
    }

    [Fact]
    public void Containers_get_volumes_of_their_own()
    {
        string? Volume(string name) => _builder.AddGranaryContainer(name, "granary").WithDataVolume().Resource.Annotations.OfType<ContainerMountAnnotation>().Single().Source;

        Assert.EndsWith("-first-data", Volume("first"), StringComparison.Ordinal);
        Assert.EndsWith("-second-data", Volume("second"), StringComparison.Ordinal);
    }

    private static IDistributedApplicationBuilder Builder(params string[] arguments) =>
        DistributedApplication.CreateBuilder(new DistributedApplicationOptions { Args = [.. AppHostSettings.Isolated(), .. arguments], DisableDashboard = true });

    private static IResourceBuilder<T> Allocate<T>(IResourceBuilder<T> builder, int port)
        where T : IResource
    {
        AllocateEndpoints(builder.Resource, port);
        return builder;
    }

    // The orchestrator does this when it starts an application. The process's own port is 1000 above the proxy's.
    private static void AllocateEndpoints(IResource resource, int port)
    {
        foreach (var endpoint in resource.Annotations.OfType<EndpointAnnotation>())
        {
            endpoint.AllocatedEndpoint = new AllocatedEndpoint(endpoint, "localhost", port, targetPortExpression: $"{port + 1000}");
        }
    }

    private static async Task<IExecutionConfigurationResult> Evaluate(IResourceBuilder<IResource> builder)
    {
        await using var app = builder.ApplicationBuilder.Build();
        var result = await ExecutionConfigurationBuilder.Create(builder.Resource).WithArgumentsConfig().WithEnvironmentVariablesConfig()
            .BuildAsync(builder.ApplicationBuilder.ExecutionContext, cancellationToken: Cancellation)
            .WaitAsync(TimeSpan.FromSeconds(60), Cancellation);
        Assert.Null(result.Exception);
        return result;
    }

    private static async Task<string[]> Arguments(IResourceBuilder<IResource> builder) => [.. (await Evaluate(builder)).Arguments.Select(static argument => argument.Value)];

    private static async Task<Dictionary<string, string>> Variables(IResourceBuilder<IResource> builder) => (await Evaluate(builder)).EnvironmentVariables.ToDictionary();

    private IResourceBuilder<IGranaryResource> Add(bool isContainer) =>
        Allocate<IGranaryResource>(isContainer ? _builder.AddGranaryContainer("store", "granary") : _builder.AddGranary("store"), 4001);

    private IResourceBuilder<ExecutableResource> Consumer() => _builder.AddExecutable("consumer", "consumer", ".");
}
