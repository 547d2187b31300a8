using System.Runtime.CompilerServices;
using System.Text.Json;

namespace Granary.Orleans.Serialization.Objects;

/// <summary>The members of an object's text that its class lacks. They stay beside the object, and each write stores them again.</summary>
/// <remarks>Another release has written them. A struct has no identity, so its unknown members make the whole state read-only.</remarks>
internal sealed class UnknownMembers(Type owner)
{
    // By object, and by the grain's state object for its root, which the grain may replace.
    private static readonly ConditionalWeakTable<object, UnknownMembers> Kept = [];
    private static volatile bool _isAnyKept;

    private readonly List<(string Name, JsonElement Value, UnknownText Text)> _members = [];

    public Type Owner => owner;

    /// <summary>At the root: why a write of the state would lose data, or null.</summary>
    public string? Obstacle { get; set; }

    /// <summary>At the root: its objects, if some of them have unknown members.</summary>
    public NestedObjects? Nested { get; set; }

    /// <summary>Whether a member has another value than null.</summary>
    public bool HasData => _members.Exists(static member => member.Value.ValueKind != JsonValueKind.Null);

    /// <summary>Says that this release cannot keep the members, and names the remedy.</summary>
    public string Refusal => RefusalOf(owner, _members.Find(static member => member.Value.ValueKind != JsonValueKind.Null).Name);

    public static string RefusalOf(Type type, string name)
    {
        var member = $"{Removal.LabelOf(type.FullName!)}.{name}";
        return $"Another release has stored {member}, which this one can neither use nor keep. Deploy that release, or drop the member: " +
            Removal.LineFor(member);
    }

    public static UnknownMembers? Of(object? holder) =>
        _isAnyKept && holder is not null && Kept.TryGetValue(holder, out var members) ? members : null;

    public static UnknownMembers AddTo(object instance)
    {
        _isAnyKept = true;
        return Kept.GetValue(instance, static instance => new UnknownMembers(instance.GetType()));
    }

    /// <summary>Gives a copy, or a grain's state object, the unknown members of an object, or none.</summary>
    public static void Pass(object? content, object holder)
    {
        if (Of(content) is { } members)
        {
            Kept.AddOrUpdate(holder, members);
        }
        else if (_isAnyKept)
        {
            Kept.Remove(holder);
        }
    }

    public void Add(string name, JsonElement value, UnknownText text) => _members.Add((name, value, text));

    public void Write(StateWriter writer)
    {
        if (writer.SkipsHidden)
        {
            return;
        }

        writer.IsHidden = true;
        foreach (var (name, value, text) in _members)
        {
            writer.Json.WritePropertyName(name);
            text.Write(writer, value, depth: 0);
        }
    }
}
