namespace Granary.Hosting.Lifetime;

/// <summary>
/// The server cannot continue, most likely because it can no longer write. A restart reads the log again and determines which of the last writes it contains.
/// </summary>
internal sealed class ServerFailedException(string message) : Exception(message)
{
    /// <summary>A distinct exit code, so that a supervisor can distinguish this from invalid settings. It is EX_IOERR in sysexits.h.</summary>
    public const int ExitCode = 74;
}
