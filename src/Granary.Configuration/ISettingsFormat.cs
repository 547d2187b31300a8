using Granary.Client;

namespace Granary.Configuration;

/// <summary>How settings are stored in keys.</summary>
internal interface ISettingsFormat
{
    KeyRange Keys { get; }

    /// <summary>Returns a new dictionary, so that concurrent readers see a consistent earlier state.</summary>
    /// <exception cref="FormatException">The keys do not hold valid settings. The message names the key.</exception>
    IDictionary<string, string?> Parse(RangeState state);
}
