namespace Granary.Settings;

/// <summary>A setting is invalid. The message is one line that names the setting and says what to do.</summary>
internal sealed class SettingsException(string message, int exitCode = 1) : Exception(message)
{
    public int ExitCode { get; } = exitCode;
}
