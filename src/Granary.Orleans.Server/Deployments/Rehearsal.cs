using Granary.Settings;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Granary.Orleans.Server.Deployments;

/// <summary>Keeps an instance with a copy of production's store from running reminders and pulling stream items.</summary>
internal sealed class Rehearsal(Deployment deployment) : IOutgoingGrainCallFilter, IPostConfigureOptions<StreamLifecycleOptions>
{
    public const string Setting = "Granary:Rehearsal";

    /// <summary>Without the setting, an instance rehearses if it restores a backup and writes none.</summary>
    /// <exception cref="OrleansConfigurationException">The setting has another value than true or false.</exception>
    public static bool IsRequested(IConfiguration configuration, ServerOptions? server) =>
        SettingsSection.SwitchOf(configuration, Setting) ?? server is { Restore.Url: not null, Backup.Url: null };

    public static void AddTo(IServiceCollection services) =>
        services.AddSingleton<IOutgoingGrainCallFilter, Rehearsal>().ConfigureOptions<Rehearsal>();

    // The reminders stay registered, so grains can still read and change them.
    public Task Invoke(IOutgoingGrainCallContext context) =>
        deployment.IsRehearsal && IsTick(context) ? Task.CompletedTask : context.Invoke();

    public void PostConfigure(string? name, StreamLifecycleOptions options)
    {
        if (deployment.IsRehearsal)
        {
            options.StartupState = StreamLifecycleOptions.RunState.AgentsStopped;
        }
    }

    private static bool IsTick(IOutgoingGrainCallContext context) => context.InterfaceMethod.DeclaringType == typeof(IRemindable);
}
