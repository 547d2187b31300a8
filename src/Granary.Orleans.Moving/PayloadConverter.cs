using System.Collections.Concurrent;
using Granary.Client;
using Granary.Orleans.Moving.Listing;
using Granary.Orleans.Serialization;
using Orleans;
using Orleans.Storage;

namespace Granary.Orleans.Moving;

/// <summary>Turns what an old provider has stored into what Granary's provider reads. It is thread-safe.</summary>
/// <param name="storages">The providers.</param>
/// <param name="old">The old provider's serializer.</param>
/// <param name="standard">The silo's default serializer, whose format Granary's default reads.</param>
internal sealed class PayloadConverter(StoragePair storages, IGrainStorageSerializer old, IGrainStorageSerializer? standard)
{
    private static readonly ConcurrentDictionary<Type, Typed> OfType = new();

    private readonly bool _keepsBytes = old == storages.Serializer
        || (old == standard && storages.Serializer is JsonStateSerializer)
        || (old is OrleansGrainStorageSerializer && storages.Serializer is OrleansGrainStorageSerializer);

    /// <summary>Returns the bytes to store, and the state that Granary's provider reads from them; null for an unknown type.</summary>
    /// <exception cref="Exception">A serializer has failed.</exception>
    public (Bytes Value, object? State) Convert(Bytes payload, Type? type)
    {
        if (type is null)
        {
            return _keepsBytes ? (payload, null) : throw new InvalidOperationException("no grain class declares its type.");
        }

        var value = _keepsBytes ? payload : Of(type).Rewrite(old, storages.Serializer, payload);
        return (value, Of(type).Read(storages.Serializer, value));
    }

    public bool IsReadable(Type type, Bytes payload)
    {
        try
        {
            _ = Of(type).Read(old, payload);
            return true;
        }
        catch (Exception failure) when (failure is not OutOfMemoryException)
        {
            return false;
        }
    }

    /// <summary>Whether a value in Granary has the state of a payload. One with a member such as the time cannot be compared.</summary>
    public bool MayBeEqual(Type type, Bytes payload, Bytes value)
    {
        // Granary's serializer finds more in Orleans' text than Orleans' own. A grain that has moved its state itself has used the latter.
        if (_keepsBytes && (payload == value || Rewrite(payload) == Rewrite(value)))
        {
            return true;
        }

        var expected = Of(type).Rewrite(old, storages.Serializer, payload);
        return expected == value || expected == Rewrite(value) || expected != Of(type).Rewrite(old, storages.Serializer, payload);

        Bytes Rewrite(Bytes text) => Of(type).Rewrite(storages.Serializer, storages.Serializer, text);
    }

    /// <summary>Reads a state through the old provider, and returns its ETag and its value for Granary; null if it has no row.</summary>
    public Task<(string? ETag, Bytes Value)?> ReadOld(RowOwner owner, CancellationToken cancellationToken) =>
        Of(owner.Type!).ReadOld(storages, owner, cancellationToken);

    private static Typed Of(Type type) =>
        OfType.GetOrAdd(type, static type => (Typed)Activator.CreateInstance(typeof(Typed<>).MakeGenericType(type))!);

    private abstract class Typed
    {
        public abstract object? Read(IGrainStorageSerializer reader, Bytes bytes);

        public abstract Bytes Rewrite(IGrainStorageSerializer reader, IGrainStorageSerializer writer, Bytes bytes);

        public abstract Task<(string? ETag, Bytes Value)?> ReadOld(StoragePair storages, RowOwner owner, CancellationToken token);
    }

    private sealed class Typed<T> : Typed
    {
        public override object? Read(IGrainStorageSerializer reader, Bytes bytes) => reader.Deserialize<T>(new BinaryData(bytes.Memory));

        public override Bytes Rewrite(IGrainStorageSerializer reader, IGrainStorageSerializer writer, Bytes bytes) =>
            writer.Serialize((T?)Read(reader, bytes)).ToMemory();

        public override async Task<(string? ETag, Bytes Value)?> ReadOld(StoragePair storages, RowOwner owner, CancellationToken token)
        {
            var state = new GrainState<T>();
            await storages.Old.ReadStateAsync(owner.StateName, owner.Grain, state, token);
            return state.RecordExists ? (state.ETag, storages.Serializer.Serialize(state.State).ToMemory()) : null;
        }
    }
}
