using System.Runtime.CompilerServices;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans;

#if LINKED_SOURCE
namespace Granary.Orleans.Internals;
#else
namespace Granary.Hosting.Internals;
#endif

/// <summary>An entry of <see cref="OrleansInternals"/>. Its absence stops the start if it is required, and otherwise warns once.</summary>
internal sealed partial class OrleansInternal
{
    private bool _hasWarned;

    /// <summary>What Granary needs. For <see cref="FindIn"/>, this is the full name of a type.</summary>
    public required string Name { get; init; }

    /// <summary>Completes "Granary needs it to".</summary>
    public required string Purpose { get; init; }

    /// <summary>Completes "Without it,".</summary>
    public required string Without { get; init; }

    public bool IsRequired { get; init; }

    /// <summary>Returns whether Orleans has it. Null if only the code that uses it can tell, and then calls <see cref="Report"/>.</summary>
    public Func<bool>? Probe { get; init; }

    private string Absence =>
        $"Granary cannot find {Name} in Orleans {OrleansVersions.Loaded}, and needs it to {Purpose}. Without it, {Without}. " +
        $"This version of Granary is tested with Orleans {OrleansVersions.Supported}.x: reference that version of all Orleans packages, " +
        $"or a version of Granary that supports Orleans {OrleansVersions.Loaded}.";

    /// <summary>Runs the probe while a silo is composed, and returns its result. A warning follows when the silo starts.</summary>
    /// <exception cref="InvalidOperationException">It is missing and required.</exception>
    public bool Check(IServiceCollection services)
    {
        // The native server contains the Orleans that it was tested with, and lacks the metadata for a probe.
        if (!RuntimeFeature.IsDynamicCodeSupported || Probe!())
        {
            return true;
        }

        ThrowIfRequired();
        services.AddSingleton<IConfigurationValidator>(provider => new Warning(this, provider.GetRequiredService<ILoggerFactory>()));
        return false;
    }

    /// <summary>Reports whether the code that uses it has found it.</summary>
    /// <exception cref="InvalidOperationException">It is missing and required.</exception>
    public void Report(bool isFound, ILoggerFactory loggers)
    {
        if (isFound)
        {
            return;
        }

        ThrowIfRequired();

        // A process can have two silos.
        if (!Interlocked.Exchange(ref _hasWarned, true))
        {
            LogMissing(loggers.CreateLogger<OrleansInternal>(), Absence);
        }
    }

    /// <summary>Returns the registration of a required service.</summary>
    /// <exception cref="InvalidOperationException">There is none.</exception>
    public ServiceDescriptor FindIn(IServiceCollection services) =>
        services.LastOrDefault(service => (service.ImplementationType ?? service.ServiceType).FullName == Name) ?? throw Missing();

    /// <summary>Returns the exception that stops the start.</summary>
    public InvalidOperationException Missing() => new(Absence);

    [LoggerMessage(1, LogLevel.Warning, "{Absence}")]
    private static partial void LogMissing(ILogger logger, string absence);

    private void ThrowIfRequired()
    {
        if (IsRequired)
        {
            throw Missing();
        }
    }

    // Orleans runs the validators first, for a silo and for a client.
    private sealed class Warning(OrleansInternal missing, ILoggerFactory loggers) : IConfigurationValidator
    {
        public void ValidateConfiguration() => missing.Report(isFound: false, loggers);
    }
}
