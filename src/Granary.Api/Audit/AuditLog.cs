using System.Buffers;
using System.Text.Json;
using Granary.Platform;

namespace Granary.Api.Audit;

/// <summary>
/// The audit log: one JSON line for each call that writes, logs in or is denied. The line reaches the operating system before the response is sent, so it
/// survives a crash of the process, but not one of the machine.
/// </summary>
internal sealed class AuditLog : IDisposable
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(1);

    private readonly string? _path;
    private readonly TimeProvider _time;
    private readonly Lock _writing = new();
    private Stream _target;
    private long _checkedAt;

    /// <param name="target">A file, to which is appended, or <c>stderr</c>.</param>
    /// <param name="time">The clock for the timestamps.</param>
    /// <exception cref="IOException">The file cannot be written.</exception>
    /// <exception cref="UnauthorizedAccessException">The file's permissions forbid writing.</exception>
    public AuditLog(string target, TimeProvider time)
    {
        _time = time;
        _path = target == "stderr" ? null : Path.GetFullPath(target);
        _target = Open();
        _checkedAt = time.GetTimestamp();
    }

    /// <summary>Writes a line, which has reached the operating system when this returns.</summary>
    /// <exception cref="Exception">The line could not be written, for any reason.</exception>
    public void Write(in AuditEntry entry)
    {
        var buffer = new ArrayBufferWriter<byte>(256);
        using (var json = new Utf8JsonWriter(buffer))
        {
            entry.WriteTo(json, _time.GetUtcNow());
        }

        buffer.Write("\n"u8);
        lock (_writing)
        {
            ReopenIfMoved();
            if (_target.CanSeek)
            {
                // The file may have been truncated.
                _target.Seek(0, SeekOrigin.End);
            }

            _target.Write(buffer.WrittenSpan);
        }
    }

    public void Dispose() => _target.Dispose();

    // Log rotation moves the file away, and may replace it with an empty one.
    private void ReopenIfMoved()
    {
        if (_path is null || !_target.CanSeek || _time.GetElapsedTime(_checkedAt) < PollInterval)
        {
            return;
        }

        _checkedAt = _time.GetTimestamp();
        var file = new FileInfo(_path);
        if (!file.Exists || file.Length < _target.Position)
        {
            var moved = _target;
            _target = Open();
            moved.Dispose();
        }
    }

    // Unbuffered, so that each write reaches the operating system immediately.
    private Stream Open()
    {
        if (_path is null)
        {
            return SystemConsole.OpenError();
        }

        var options = new FileStreamOptions { Mode = FileMode.OpenOrCreate, Access = FileAccess.Write, Share = FileShare.ReadWrite | FileShare.Delete, BufferSize = 0 };
        var file = PrivateFiles.Open(_path, options);
        EndLastLine(file);
        return file;
    }

    // A killed process may have left its last line unfinished. The next entry must start on a new line.
    private void EndLastLine(FileStream file)
    {
        if (!file.CanSeek || file.Length == 0)
        {
            return;
        }

        using var written = new FileStream(_path!, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete, bufferSize: 0);
        written.Seek(-1, SeekOrigin.End);
        if (written.ReadByte() != '\n')
        {
            file.Seek(0, SeekOrigin.End);
            file.Write("\n"u8);
        }
    }
}
