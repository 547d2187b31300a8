using System.Buffers;
using Google.Protobuf;
using Granary.Mvcc.Evaluation;
using Granary.Protos;

namespace Granary.Model;

/// <summary>Evaluates a range request whose key-values are serialized as they are read, as in a large response.</summary>
public static class WrittenRange
{
    /// <param name="request">The range request.</param>
    /// <param name="view">The state.</param>
    /// <param name="entriesPerStep">The number of entries scanned in one step.</param>
    /// <param name="stepsBefore">
    /// The number of steps before serialization starts. It never starts for a range that does not support it.
    /// </param>
    public static RangeResponse Run(RangeRequest request, IKeyspaceView view, int entriesPerStep, int stepsBefore)
    {
        using var evaluation = new RangeEvaluation(request, view);
        var pairs = new ArrayBufferWriter<byte>();
        for (var steps = 0; !evaluation.Step(entriesPerStep); steps++)
        {
            if (steps >= stepsBefore && RangeEvaluation.IsAsRead(request))
            {
                evaluation.WriteTo(pairs);
            }
        }

        return RangeResponse.Parser.ParseFrom([.. evaluation.Response().ToByteArray(), .. pairs.WrittenSpan]);
    }
}
