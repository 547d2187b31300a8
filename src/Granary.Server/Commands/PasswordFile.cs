using Granary.Settings;

namespace Granary.Server.Commands;

/// <summary>Reads a password from a file or a pipe. Line breaks at its end are not part of it.</summary>
internal static class PasswordFile
{
    private const int MaxLength = 64 << 10;

    /// <exception cref="SettingsException">The file cannot be read, or holds no password.</exception>
    public static string Read(string option, string path)
    {
        try
        {
            using var reader = path.Length > 0 ? new StreamReader(path) : throw UsageErrors.Exception($"{option} needs a file's name");
            var text = new char[MaxLength];
            var length = reader.ReadBlock(text);
            var password = new string(text, 0, length).TrimEnd('\r', '\n');
            return password.Length > 0 && length < MaxLength
                ? password
                : throw new SettingsException($"{option}: {path} is empty or too long: it must hold only the password");
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            throw new SettingsException($"{option}: {path} cannot be used: {SystemErrors.OfFile(exception, path)}");
        }
    }
}
