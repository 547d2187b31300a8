using System.Text.Json.Serialization;

namespace Granary.Streams.Registry;

/// <summary>The values of the reserved keys. Their property names are a stored format.</summary>
[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, RespectNullableAnnotations = true, RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(Checkpoint))]
[JsonSerializable(typeof(StoredSubscription))]
internal sealed partial class RegistryJson : JsonSerializerContext;

/// <summary>The value of an explicit subscription's key.</summary>
/// <param name="Start">The first revision to deliver, or null for the one after the key's mod revision.</param>
internal sealed record StoredSubscription(Guid Id, string GrainType, byte[] GrainKey, byte[] Key, bool IsPrefix, long? Start);
