using Granary.Client;
using Orleans;

namespace Granary.Orleans;

/// <summary>Lets grains subscribe to changes of keys.</summary>
public static class GranaryStreamExtensions
{
    /// <summary>Returns a stream of the changes under a prefix. It uses the silo's <see cref="IGranaryClient"/>.</summary>
    /// <param name="grain">The subscribing grain.</param>
    /// <param name="prefix">The key prefix. An empty prefix matches every key.</param>
    /// <example>
    /// <code>
    /// public override async Task OnActivateAsync(CancellationToken cancellationToken)
    /// {
    ///     var current = await client.RangeAsync(KeyRange.Prefix("prices/"), cancellationToken: cancellationToken);
    ///     Load(current.KeyValues);
    ///     this.GetGranaryStream("prices/").Subscribe(update =&gt; ApplyAsync(update.Events), current.Revision + 1);
    /// }
    /// </code>
    /// </example>
    public static GranaryStream GetGranaryStream(this IGrainBase grain, Bytes prefix)
    {
        ArgumentNullException.ThrowIfNull(grain);
        return new GranaryStream(grain, KeyRange.Prefix(prefix));
    }
}
