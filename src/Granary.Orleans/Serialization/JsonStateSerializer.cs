using System.Collections.Concurrent;
using System.Text.Json;
using Granary.Orleans.Serialization.JsonNet;
using Granary.Orleans.Serialization.Objects;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Storage;

namespace Granary.Orleans.Serialization;

/// <summary>Stores the fields of a state as JSON, and reads the JSON of Orleans and of earlier releases too.</summary>
/// <remarks>
/// <list type="number">
/// <item>A state reads back with the data that was saved. Otherwise the start or the write is refused.</item>
/// <item>A read creates every object that it fills, so no two states share one.</item>
/// <item>
/// Json.NET, with which 0.2.0-alpha.0.1561 reads, finds all that it would have written itself. So a property that it sets is written
/// too if no field has its value, and what it cannot parse is an annotation in a <see cref="Header"/>.
/// </item>
/// </list>
/// The contracts of System.Text.Json are not used. They cannot name a subtype that appears later, or give an ID to a shared object only.
/// </remarks>
internal sealed class JsonStateSerializer(JsonNetSettings settings, IServiceProvider services) : IGrainStorageSerializer
{
    private readonly ConcurrentDictionary<Type, StateType> _states = new();
    private readonly ILookup<Type, StateUpgrade> _upgrades =
        services.GetServices<StateUpgrade>().OrderBy(static one => one.Version).ToLookup(static one => one.Type);

    public TypeCodecs Codecs { get; } = new(settings, services);

    public TypeNames Names { get; } = new(settings, services);

    public BinaryData Serialize<T>(T? input) => Serialize(input, replaced: null);

    /// <summary>Writes a state that may have taken the place of one with unknown members.</summary>
    public BinaryData Serialize<T>(T? input, UnknownMembers? replaced)
    {
        var state = Describe(typeof(T));
        var unknown = UnknownMembers.Of(input) ?? (replaced is not null && replaced.Owner == input?.GetType() ? replaced : null);
        if ((state.Problems is [var first, ..] ? first : unknown?.Obstacle) is { } problem)
        {
            throw new InvalidOperationException($"The state {typeof(T)} was not saved. {problem}");
        }

        var (text, isCertain) = LargeStack.Run(
            (state, input, unknown), static call => StateWriter.Write(call.state, call.input, call.unknown));
        if (!isCertain)
        {
            Verify(state, text);
        }

        return new BinaryData(text);
    }

    public T? Deserialize<T>(BinaryData input) => Read(Describe(typeof(T)), input) is T state ? state : default;

    /// <summary>Returns the members of an upgraded text in strict JSON that a read passes over, or does not take as they are.</summary>
    public List<SkippedMember> FindSkipped(Type type, ReadOnlyMemory<byte> text)
    {
        List<SkippedMember> skipped = [];
        LargeStack.Run((state: Describe(type), text, skipped), static call => StateReader.Read(call.state, call.text, call.skipped));
        return skipped;
    }

    public StateType Describe(Type type) =>
        _states.GetOrAdd(type, static (type, self) => new StateType(type, self.Codecs, self.Names, self.UpgradesOf(type)), this);

    /// <summary>Returns the functions for the text of a state, in the order of their versions.</summary>
    public StateUpgrade[] UpgradesOf(Type type)
    {
        var subject = StateUpgrade.SubjectOf(type);
        var declared = _upgrades.Contains(subject) ? subject : GenericSample.StandingFor(subject) ?? subject;
        return [.. _upgrades[declared].Select(upgrade => upgrade.Within(type))];
    }

    private static void Verify(StateType state, byte[] text)
    {
        try
        {
            Read(state, text);
        }
        catch (InvalidOperationException failure)
        {
            throw new InvalidOperationException(
                $"The state {state.Type} was not saved, because it could not be read again. {failure.Message} " +
                "Give that member another type or a converter, or exclude it with [JsonIgnore].");
        }
    }

    private static object? Read(StateType state, ReadOnlyMemory<byte> text)
    {
        if (text.Span.Trim(" \t\r\n"u8).IsEmpty)
        {
            return null;
        }

        try
        {
            return ReadStrict(state, text);
        }
        catch (InvalidOperationException failure) when (failure.InnerException is JsonException)
        {
            // Earlier releases have accepted edits with comments, single quotes or bare names.
            if (LenientJson.ToStrict(text.Span) is not { } strict)
            {
                throw;
            }

            return ReadStrict(state, strict);
        }
    }

    private static object? ReadStrict(StateType state, ReadOnlyMemory<byte> text) => LargeStack.Run(
        (state, text: StateUpgrade.ApplyAll(state, text)), static call => StateReader.Read(call.state, call.text, skipped: null));
}
