using System.Reflection;
using Granary.Server;
using Granary.TestShop;
using Microsoft.Extensions.DependencyInjection;

namespace Granary.Application.Tests;

/// <summary>A silo whose start fails ends that start, and leaves no loop behind that occupies a CPU of the process.</summary>
public sealed class FailedStartTests : WebTest
{
    private Task? _directoryLoop;

    [Fact]
    public async Task The_grain_directory_of_a_server_stops()
    {
        await Assert.ThrowsAsync<FormatException>(
            () => GranaryHost.StartAsync(NewServer("memory"), silo => FailAfterDirectory(silo.AddShop()), Cancellation));

        await _directoryLoop!.WaitAsync(Generous, Cancellation);
    }

    [Fact]
    public async Task The_grain_directory_of_an_application_with_UseGranary_stops()
    {
        await Assert.ThrowsAsync<FormatException>(() => Start(silo => FailAfterDirectory(silo.UseGranary())));

        await _directoryLoop!.WaitAsync(Generous, Cancellation);
    }

    [Fact]
    public async Task A_failure_of_the_server_cancels_a_step_that_waits_and_is_reported()
    {
        var flags = NewServer("memory");
        flags["log-level"] = "fatal";

        var starting = GranaryHost.StartAsync(flags, static silo => silo.AddShop().AddStartupTask(FailAndWait), Cancellation);

        var failure = await Assert.ThrowsAnyAsync<Exception>(() => starting.WaitAsync(Generous, Cancellation));
        Assert.Contains("cannot start: Fatal silo error: a test's failure", failure.Message, StringComparison.Ordinal);

        static Task FailAndWait(IServiceProvider services, CancellationToken cancellationToken)
        {
            services.GetRequiredService<IFatalErrorHandler>().OnFatalException(context: "a test's failure");
            return Task.Delay(Timeout.Infinite, cancellationToken);
        }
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
