using System.Text.Json;

namespace Granary.Orleans.Serialization.Values;

/// <summary>Code, or a resource of the process, such as a delegate, a task or a stream.</summary>
internal sealed class UnstorableCodec(Type type, string reason = $"is not data. {UnstorableCodec.Remedy}") : TypeCodec(type)
{
    public const string Remedy = "Exclude it with [JsonIgnore] or [NonSerialized], or move it into the grain.";

    public override string Problem => $"{TypeOrigin.ShortName(Type)} {reason}";

    public override void Write(StateWriter writer, object value, in Slot slot) => throw writer.Refusal(Problem);

    public override object? Read(ref Utf8JsonReader json, StateReader reader, in Header header, object? initial) =>
        throw new FormatException(Problem);
}
