namespace Granary.Orleans.Client;

/// <summary>Lets a grain detect that Orleans has sent its call more than once.</summary>
/// <remarks>
/// When a connection fails, Orleans sends its last messages again, possibly to another gateway, although they may have arrived. A repeated write would be applied
/// twice, and a repeated read of a stream would skip responses. Orleans serializes a message each time that it sends it, so this object counts its serializations.
/// </remarks>
[GenerateSerializer, Immutable, Alias("granary.delivery")]
internal sealed class Delivery
{
    [NonSerialized]
    private int _sends;

    /// <summary>On the server: whether an earlier copy of the call may have arrived.</summary>
    public bool IsRepeated => _sends > 0;

    /// <summary>The number of earlier sends. It is for the serializer only, because each read counts as a send.</summary>
    [Id(0)]
    internal int EarlierSends
    {
        get => _sends++;
        set => _sends = value;
    }
}
