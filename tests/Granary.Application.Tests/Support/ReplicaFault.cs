namespace Granary.Application.Tests.Support;

/// <summary>What keeps an instance's replica from serving, while its process keeps running.</summary>
public enum ReplicaFault
{
    FullDisk,
    CutPeerLink,
    StalledDisk,
}
