using Granary.Orleans;
using Granary.Orleans.Moving;

namespace Orleans.Hosting;

/// <summary>Moves an application's grain state and reminders from other providers to Granary, and back.</summary>
/// <remarks>Call either method after all providers have been registered. Old and new silos must not serve together.</remarks>
/// <example>
/// <code>
/// builder.UseOrleans(silo =&gt; silo
///     .AddRedisGrainStorageAsDefault(options =&gt; options.ConfigurationOptions = redis)
///     .UseGranary()
///     .MoveToGranary());
/// </code>
/// </example>
public static class GranaryMoveExtensions
{
    /// <summary>
    /// Puts Granary in place of the registered clustering, reminder and grain storage providers, which are only read from then on. The
    /// first start copies the reminders, and each state moves when its grain first reads it. <see cref="GranaryMove"/> moves the others.
    /// </summary>
    /// <param name="builder">The silo builder.</param>
    /// <param name="configure">Configures the move, or null for the defaults.</param>
    public static ISiloBuilder MoveToGranary(this ISiloBuilder builder, Action<GranaryMoveOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        MoveRegistration.AddMoveIn(builder, Create(configure));
        return builder;
    }

    /// <summary>
    /// Copies the grain states and reminders that have changed from Granary to the registered providers, with the deletions. The first
    /// silo that starts makes the copy, or refuses one that would lose data. All silos then serve from those providers.
    /// </summary>
    /// <param name="builder">The silo builder.</param>
    /// <param name="configure">Configures the move, or null for the defaults.</param>
    public static ISiloBuilder MoveBackFromGranary(this ISiloBuilder builder, Action<GranaryMoveOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        var options = Create(configure);
        if (options.IsRehearsal)
        {
            throw new ArgumentException(
                "Moving back writes to the old providers. Rehearse it on copies of both stores, without IsRehearsal.", nameof(configure));
        }

        MoveRegistration.AddMoveBack(builder, options);
        return builder;
    }

    private static GranaryMoveOptions Create(Action<GranaryMoveOptions>? configure)
    {
        var options = new GranaryMoveOptions();
        configure?.Invoke(options);
        return options;
    }
}
