using Orleans;
using Orleans.Runtime;

namespace Granary.Orleans;

/// <summary>A query was refused, because its result may lack some states. The message has the reason, or the build's progress.</summary>
[GenerateSerializer, Alias("Granary.IndexNotReadyException")]
public sealed class IndexNotReadyException : OrleansException
{
    internal IndexNotReadyException(string message)
        : base(message)
    {
    }
}
