var builder = DistributedApplication.CreateBuilder(args);

// Without --program, this runs the granary on PATH.
var store = builder.AddGranary("store", program: builder.Configuration["program"])
    .WithDataDirectory(builder.Configuration["data-dir"]);

// By default Aspire generates a service ID, and state that is stored under an earlier ID is not found.
var orleans = builder.AddOrleans("orleans")
    .WithServiceId("samples")
    .WithClustering(store)
    .WithGrainStorage("Default", store)
    .WithReminders(store)
    .WithGrainDirectory("Default", store);

builder.AddDotnetProject("service", "../AspireService/AspireService.csproj")
    .WithHttpEndpoint()
    .WithHttpHealthCheck("/health")
    .WithReference(store)
    .WithReference(orleans)
    .WithEnvironment("Orleans__Endpoints__AdvertisedIPAddress", "127.0.0.1")
    .WaitFor(store);

builder.Build().Run();
