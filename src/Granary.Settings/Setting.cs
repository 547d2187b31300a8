namespace Granary.Settings;

/// <summary>A flag with the value that it was given.</summary>
/// <param name="Flag">The flag.</param>
/// <param name="Value">Its value.</param>
/// <param name="Source">Where it was set, for messages.</param>
internal sealed record Setting(Flag Flag, string Value, string Source);
