using Aspire.Hosting.ApplicationModel;
using Granary.Aspire.Hosting;

namespace Aspire.Hosting;

/// <summary>Adds a Granary server that runs as a local process.</summary>
public static class GranaryResourceExtensions
{
    /// <summary>Adds a server that runs the <c>granary</c> program on loopback. Its data is in memory, unless <see cref="WithDataDirectory"/> is called.</summary>
    /// <param name="builder">The application.</param>
    /// <param name="name">The name of the resource, and of its connection string.</param>
    /// <param name="port">The port that clients connect to, or null for a free one.</param>
    /// <param name="program">The path of the program, absolute or relative to the app host's directory, or null for <c>granary</c> on <c>PATH</c>.</param>
    /// <example>
    /// <code>
    /// var store = builder.AddGranary("store");
    /// builder.AddDotnetProject("api", "../Api").WithReference(store).WaitFor(store);
    /// </code>
    /// </example>
    public static IResourceBuilder<GranaryResource> AddGranary(
        this IDistributedApplicationBuilder builder, [ResourceName] string name, int? port = null, string? program = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentException.ThrowIfNullOrEmpty(name);
        if (program is not null)
        {
            ArgumentException.ThrowIfNullOrWhiteSpace(program);
        }

        var resource = new GranaryResource(name, ServerProgram.Resolve(program, builder.AppHostDirectory), builder.AppHostDirectory);
        return builder.AddResource(resource)
            .AsServer(port, listenHost: "localhost", listenPort: null)
            .WithArgs(context => context.Args.Add(resource.DataDirectory is { } directory ? $"--data-dir={directory}" : "--engine=memory"))
            .OnBeforeResourceStarted(static (resource, _, _) =>
            {
                ServerProgram.CheckExists(resource.Command);
                return Task.CompletedTask;
            });
    }

    /// <summary>Stores the server's data on disk, so that it survives restarts of the server and of the app host.</summary>
    /// <param name="builder">The resource.</param>
    /// <param name="path">The directory, absolute or relative to the app host's directory, or null for <c>NAME.granary</c> there.</param>
    /// <exception cref="ArgumentException">Another server of the application uses the directory.</exception>
    public static IResourceBuilder<GranaryResource> WithDataDirectory(this IResourceBuilder<GranaryResource> builder, string? path = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        path ??= $"{builder.Resource.Name}.granary";
        ArgumentException.ThrowIfNullOrWhiteSpace(path);
        var directory = Path.TrimEndingDirectorySeparator(Path.GetFullPath(path, builder.ApplicationBuilder.AppHostDirectory));
        if (builder.ApplicationBuilder.Resources.OfType<GranaryResource>().FirstOrDefault(other => other != builder.Resource && other.DataDirectory == directory) is { } owner)
        {
            throw new ArgumentException($"{directory} is the data directory of the resource {owner.Name}. Give each server its own.", nameof(path));
        }

        builder.Resource.DataDirectory = directory;
        return builder;
    }
}
