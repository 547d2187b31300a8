namespace Granary.TestSupport;

/// <summary>One start of a <see cref="Server"/>, until it exits.</summary>
internal interface IRunningServer : IDisposable
{
    bool HasExited { get; }

    /// <summary>Describes a server that does not start or stop in time.</summary>
    string Describe();

    /// <summary>Asks the server to stop gracefully.</summary>
    void Stop();

    /// <summary>Ends the server in the quickest way, which for a process is SIGKILL.</summary>
    void Discard();

    /// <summary>Waits for the exit and for the last line of output, and returns the exit code.</summary>
    Task<int> WaitForExit(CancellationToken cancellationToken);
}
