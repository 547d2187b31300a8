using Granary.Files;
using Granary.Platform;
using Granary.Settings;

namespace Granary.Server.Export;

/// <summary>The target of an export. A file gets its name only when it is complete.</summary>
internal sealed class ExportFile : IDisposable
{
    private const string StandardOutput = "-";

    private readonly string _path;
    private bool _isComplete;

    /// <exception cref="SettingsException">The file exists, or its directory does not.</exception>
    public ExportFile(string path)
    {
        if (path != StandardOutput && Path.Exists(path))
        {
            throw new SettingsException($"{path} exists already: pass a new file as --output, or - for standard output");
        }

        if (path is "" || !Directory.Exists(Path.GetDirectoryName(Path.GetFullPath(path))))
        {
            throw new SettingsException($"--output \"{path}\" is no file in an existing directory: create that, or correct the path");
        }

        _path = path;
        var options = new FileStreamOptions { Mode = FileMode.Create, Access = FileAccess.Write, Share = FileShare.None };
        Stream = path == StandardOutput ? Console.OpenStandardOutput() : PrivateFiles.Open($"{path}.partial", options);
    }

    public Stream Stream { get; }

    public void Complete()
    {
        if (_path != StandardOutput)
        {
            DurableFiles.Replace(_path, (FileStream)Stream, overwrite: false);
        }

        _isComplete = true;
    }

    public void Dispose()
    {
        if (!_isComplete && _path == StandardOutput)
        {
            // A pipeline ignores the exit code, but its reader fails at this line.
            Stream.Write("THE EXPORT IS INCOMPLETE\n"u8);
        }

        Stream.Dispose();
        if (!_isComplete && _path != StandardOutput)
        {
            File.Delete($"{_path}.partial");
        }
    }
}
