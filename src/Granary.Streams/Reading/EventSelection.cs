using Google.Protobuf;

namespace Granary.Streams.Reading;

/// <summary>Which events of its keys a cursor receives, and in which form.</summary>
internal readonly record struct EventSelection
{
    public bool OmitsPuts { get; init; }

    public bool OmitsDeletes { get; init; }

    public bool OmitsReservedKeys { get; init; }

    public bool HasPrevKv { get; init; }

    /// <summary>Whether the events of a large revision may arrive in several parts.</summary>
    public bool MaySplitRevision { get; init; }

    public bool Includes(ByteString key, bool isDelete)
    {
        if (OmitsReservedKeys && ReservedKeys.Default.Contains(key))
        {
            return false;
        }

        return isDelete ? !OmitsDeletes : !OmitsPuts;
    }
}
