namespace Granary.Files;

/// <summary>Creates files and directories that only their owner can access, whatever the umask of the process. On Windows they inherit their parent's ACL.</summary>
public static class PrivateFiles
{
    private const UnixFileMode OwnerFile = UnixFileMode.UserRead | UnixFileMode.UserWrite;

    public static void CreateDirectory(string path)
    {
        if (OperatingSystem.IsWindows())
        {
            Directory.CreateDirectory(path);
        }
        else
        {
            Directory.CreateDirectory(path, OwnerFile | UnixFileMode.UserExecute);
        }
    }

    /// <summary>Opens a file with options that may create it.</summary>
    public static FileStream Open(string path, FileStreamOptions options)
    {
        if (!OperatingSystem.IsWindows())
        {
            options.UnixCreateMode = OwnerFile;
        }

        return new FileStream(path, options);
    }

    public static void WriteAllText(string path, string text)
    {
        using var writer = new StreamWriter(Open(path, new FileStreamOptions { Mode = FileMode.Create, Access = FileAccess.Write }));
        writer.Write(text);
    }

    /// <summary>Restricts a file that was created by an API without a mode. A failure is ignored.</summary>
    public static void Restrict(string path)
    {
        try
        {
            if (!OperatingSystem.IsWindows())
            {
                File.SetUnixFileMode(path, OwnerFile);
            }
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException or ArgumentException)
        {
            // The file is gone, it is an abstract socket, or the file system has no modes.
        }
    }
}
