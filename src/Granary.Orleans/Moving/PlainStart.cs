using Granary.Client;
using Granary.Orleans.Grains;
using Granary.Orleans.Moving.Phases;
using Grpc.Core;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans;
using Orleans.Configuration;
using Orleans.Runtime;

namespace Granary.Orleans.Moving;

/// <summary>Refuses a silo without a move if its providers do not have the newest data.</summary>
internal sealed class PlainStart(IOptions<ClusterMembershipOptions> membership, IServiceProvider services, ILogger<PlainStart> logger)
    : ILifecycleParticipant<ISiloLifecycle>
{
    public static void AddTo(IServiceCollection services)
    {
        services.TryAddSingleton<MoveKeys>();
        GrainModels.AddTo(services);
        services.TryAddSingleton(provider => ActivatorUtilities.CreateInstance<StartVerdicts>(provider, services));
        services.TryAddEnumerable(ServiceDescriptor.Singleton<ILifecycleParticipant<ISiloLifecycle>, PlainStart>());
    }

    public void Participate(ISiloLifecycle lifecycle)
    {
        if (services.GetService<OwnMoveCheck>() is null)
        {
            StartStep.CheckMove.Run(lifecycle, token =>
                StartRetries.Run(() => Check(token), logger, membership.Value.MaxJoinAttemptTime, token, waitsForRoom: false));
        }
    }

    private async Task Check(CancellationToken cancellationToken)
    {
        MoveProgress progress;
        try
        {
            var client = services.GetRequiredService<IGranaryClient>();
            progress = await MoveProgress.Read(client, services.GetRequiredService<MoveKeys>(), cancellationToken);
        }
        catch (GranaryException denied) when (denied.StatusCode == StatusCode.PermissionDenied)
        {
            // A user who is limited to the keys of some providers cannot have made a move.
            return;
        }

        await services.GetRequiredService<StartVerdicts>().Judge(progress, ProviderRole.Granary, moved: [], cancellationToken);
    }
}

/// <summary>Is registered by a silo that moves, whose own start takes the place of <see cref="PlainStart"/>.</summary>
internal sealed class OwnMoveCheck;
