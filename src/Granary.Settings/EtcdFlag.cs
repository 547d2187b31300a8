namespace Granary.Settings;

/// <summary>An etcd flag that has no effect here. It is ignored, unless it requests behavior that Granary does not provide.</summary>
/// <param name="Name">The name without leading dashes.</param>
/// <param name="Error">
/// Returns what is wrong with a value and how to fix it, or null for a harmless value. If null, every value is accepted.
/// </param>
/// <param name="IsSwitch">Whether the flag may appear without a value, which means true.</param>
/// <param name="IsInFilesOnly">Whether only configuration files have it.</param>
internal sealed record EtcdFlag(string Name, Func<string, string?>? Error = null, bool IsSwitch = false, bool IsInFilesOnly = false)
{
    public string EnvironmentVariable => Flag.VariableOf("ETCD_", Name);

    /// <exception cref="SettingsException">Ignoring the value would change the guarantees for clients.</exception>
    public void Check(string value, string source)
    {
        try
        {
            if (Error?.Invoke(value) is { } error)
            {
                throw new SettingsException($"{source}: {error}");
            }
        }
        catch (FormatException exception)
        {
            throw new SettingsException($"{source}: {exception.Message}");
        }
    }
}
