using Orleans.Storage;

namespace Granary.Orleans.Storage;

/// <summary>Reads a grain state that either the provider's serializer or its former one has written.</summary>
internal static class StateDeserialization
{
    public static T? Read<T>(GranaryGrainStorageOptions options, BinaryData value)
    {
        // Another JSON serializer might accept the former one's text, and silently skip its members.
        var former = options.FormerSerializer;
        var isOrleansJson = value.ToMemory().Span.StartsWith("""{"$id":"1","$type":"""u8);
        if (isOrleansJson && former is JsonGrainStorageSerializer && options.GrainStorageSerializer is not JsonGrainStorageSerializer)
        {
            return ReadWithFallback<T>(value, former, options.GrainStorageSerializer);
        }

        return ReadWithFallback<T>(value, options.GrainStorageSerializer, former);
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
