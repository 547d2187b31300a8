namespace Granary.Hosting.Memory;

/// <summary>The managed heap of the server's process, as <see cref="MemoryReturn"/> sees it.</summary>
internal interface IServerHeap
{
    /// <summary>The bytes that the process has allocated since its start.</summary>
    long AllocatedBytes { get; }

    long CommittedBytes { get; }

    /// <summary>Whether a client of any store waits for a response, which a collection would delay.</summary>
    bool HasWaitingClients { get; }

    /// <summary>Pauses the process, and releases as much memory as possible.</summary>
    void Release();
}
