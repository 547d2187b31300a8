using Granary.Orleans.Grains;
using Granary.Orleans.Indexes;
using Granary.Orleans.Storage;
using Orleans;
using Orleans.Core;
using Orleans.Runtime;
using Orleans.Storage;

namespace Granary.Orleans.Activations;

/// <summary>A grain's state object, and what its <see cref="UnitOfWork"/> knows of the stored version.</summary>
internal abstract class TrackedState(GranaryGrainStorage storage, string name, GrainId grain, StateRules rules)
{
    public GranaryGrainStorage Storage => storage;

    public string Name => name;

    public GrainId Grain => grain;

    public StateRules Rules => rules;

    public string Key => storage.KeyOf(name, grain);

    /// <summary>Null for a state from a factory.</summary>
    public DeclaredState? Declared { get; init; }

    public StateKind Kind => Declared?.Kind ?? StateKind.Plain;

    /// <summary>Whether a class of the application is between the grain and Granary's provider.</summary>
    public bool IsWrapped { get; init; }

    /// <summary>Whether Orleans reads it at the activation, and would take it along in a migration.</summary>
    public bool Migrates { get; init; }

    /// <summary>The time of the stored version.</summary>
    public DateTimeOffset? ExpiresAt { get; set; }

    /// <summary>Whether it has been replaced below a running call, so that this activation cannot store it.</summary>
    public bool IsLost { get; set; }

    /// <summary>The values of the version that was last written. They save the next write a read.</summary>
    public (string? ETag, IndexedValues? Values) Indexed { get; set; }

    /// <summary>The time of the state in memory, if that stands for a stored one.</summary>
    public DateTimeOffset? StoredExpiry => Exists ? rules.ExpiryOf(Content) : null;

    public abstract object? Content { get; }

    /// <summary>Whether no grain can have changed the content since it was read.</summary>
    public abstract bool IsAsStored { get; }

    public abstract string? ETag { get; set; }

    public abstract bool Exists { get; set; }

    public UnsavedState ToUnsaved() => new(Key, ETag, Serialize().ToArray());

    /// <summary>Whether a grain's state passes this very object to the provider. Orleans shows only its ETag.</summary>
    public bool IsObjectOf(IStorage own)
    {
        var etag = ETag;
        ETag = nameof(IsObjectOf);
        var isSame = own.Etag == nameof(IsObjectOf);
        ETag = etag;
        return isSame;
    }

    public abstract ReadOnlyMemory<byte> Serialize();

    /// <summary>Replaces the content with a new instance.</summary>
    public abstract void Reset();

    public abstract void Restore(byte[] value);

    public abstract Task ReadAgain();

    public abstract Task ClearIn(IGrainStorage provider);
}

/// <inheritdoc/>
internal sealed class TrackedState<T>(GranaryGrainStorage storage, string name, GrainId grain, StateRules rules)
    : TrackedState(storage, name, grain, rules)
{
    public required IGrainState<T> Memory { get; set; }

    public override object? Content => Memory.State;

    public override bool IsAsStored => Memory is JustRead;

    public override string? ETag { get => Memory.ETag; set => Memory.ETag = value; }

    public override bool Exists { get => Memory.RecordExists; set => Memory.RecordExists = value; }

    public override ReadOnlyMemory<byte> Serialize() => Storage.SerializeContent(Memory);

    public override void Reset() => GranaryGrainStorage.Fill(Memory, Storage.New<T>());

    public override void Restore(byte[] value) => GranaryGrainStorage.Fill(Memory, Storage.Deserialize<T>(value));

    public override Task ReadAgain() => Storage.ReadStored(Name, Grain, Memory, CancellationToken.None);

    public override Task ClearIn(IGrainStorage provider) =>
        provider.ClearStateAsync(Name, Grain, new JustRead { State = Memory.State, ETag = ETag, RecordExists = true });

    private sealed class JustRead : IGrainState<T>
    {
        public T? State { get; set; }

        public string? ETag { get; set; }

        public bool RecordExists { get; set; }
    }
}
