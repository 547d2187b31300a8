using System.Reflection;
using Microsoft.Extensions.DependencyInjection;

namespace Granary.Application.Tests;

/// <summary>A silo whose start fails ends that start, and leaves no loop behind that occupies a CPU of the process.</summary>
public sealed class FailedStartTests : WebTest
{
    private Task? _directoryLoop;

    [Fact]
    public async Task The_grain_directory_of_an_application_with_UseGranary_stops()
    {
        await Assert.ThrowsAsync<FormatException>(() => Start(silo => FailAfterDirectory(silo.UseGranary())));

        await _directoryLoop!.WaitAsync(Generous, Cancellation);
    }

    private void FailAfterDirectory(ISiloBuilder silo) => silo.AddStartupTask(Fail, ServiceLifecycleStage.RuntimeServices + 1);

    private Task Fail(IServiceProvider services, CancellationToken cancellationToken)
    {
        var participants = services.GetServices<ILifecycleParticipant<ISiloLifecycle>>();
        var directory = participants.Single(static participant => participant.GetType().Name == "LocalGrainDirectory");
        var loop = directory.GetType().GetField("membershipUpdatesTask", BindingFlags.Instance | BindingFlags.NonPublic);
        _directoryLoop = (Task?)loop?.GetValue(directory);
        Assert.False(_directoryLoop?.IsCompleted);
        throw new FormatException("The test makes this task fail.");
    }
}
