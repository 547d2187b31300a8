using Granary.Orleans.Serialization;
using Orleans.Storage;

namespace Granary.Orleans.Storage;

/// <summary>Reads a grain state that either the provider's serializer or its former one has written.</summary>
internal static class StateDeserialization
{
    public static T? Read<T>(GranaryGrainStorageOptions options, BinaryData value)
    {
        // Another JSON serializer might accept the former one's text, and silently skip its members.
        var former = options.FormerSerializer;
        if (former is JsonStateSerializer or JsonGrainStorageSerializer && IsOfDefault(value, options.GrainStorageSerializer))
        {
            return ReadWithFallback<T>(value, former, options.GrainStorageSerializer);
        }

        return ReadWithFallback<T>(value, options.GrainStorageSerializer, former);
    }

    private static bool IsOfDefault(BinaryData value, IGrainStorageSerializer chosen)
    {
        var text = value.ToMemory().Span;
        return Header.HasFormat(text) || (text.StartsWith("""{"$id":"1","$type":"""u8) && chosen is not JsonGrainStorageSerializer);
    }

    private static T? ReadWithFallback<T>(BinaryData value, IGrainStorageSerializer first, IGrainStorageSerializer? second)
    {
        try
        {
            return first.Deserialize<T>(value);
        }
        catch (Exception firstFailure) when (second is not null)
        {
            try
            {
                return second.Deserialize<T>(value);
            }
            catch (Exception secondFailure)
            {
                throw new AggregateException(
                    "Neither SerializerKey's nor the default serializer reads the state.", firstFailure, secondFailure);
            }
        }
    }
}
