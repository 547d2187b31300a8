using Google.Protobuf;
using Granary.Mvcc.Errors;

namespace Granary.Model;

/// <summary>A response or an error, as readable text that can be compared.</summary>
public static class Outcome
{
    public static string Of(Func<IMessage> call)
    {
        try
        {
            return call().ToString()!;
        }
        catch (EtcdException exception)
        {
            return exception.Message;
        }
    }
}
