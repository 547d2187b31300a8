using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.Runtime.InteropServices;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;

namespace Granary.Orleans.Serialization;

/// <summary>Finds the objects that one write meets more than once, and inserts their IDs into the finished text.</summary>
/// <param name="names">The names of types.</param>
/// <param name="visible">The objects that must not be written in a hidden place, or null.</param>
/// <param name="mayFlatten">Whether an application's collection may be written as its items alone.</param>
internal sealed class SharedValues(TypeNames names, SharedValues? visible, bool mayFlatten)
{
    // The indexes of 0.2.0-alpha.0.1561 expect this ID, or none, before the type of a state.
    private const string RootId = "1";

    private const int MaxKeptValues = 1024;

    [ThreadStatic]
    private static Dictionary<object, WrittenValue>? _spareValues;

    private readonly Dictionary<object, WrittenValue> _values =
        Interlocked.Exchange(ref _spareValues, null) ?? new(ReferenceEqualityComparer.Instance);

    private HashSet<WrittenValue>? _marked;
    private Dictionary<object, WrittenValue>? _firstCopies;
    private List<(WrittenValue View, object Inner)>? _views;
    private int _lastId = 1;

    /// <summary>Collects the objects of classes inside the state, if it is not null.</summary>
    public List<object>? Objects { get; init; }

    /// <summary>Whether a place that Json.NET reads refers to an object in one that it passes over.</summary>
    public bool HasReferenceIntoHidden { get; private set; }

    /// <summary>Whether the text is invalid, because a reference points to a collection that has been written as its items.</summary>
    public bool HasReferenceToFlattened { get; private set; }

    /// <summary>How often an object has been met inside itself, or ahead of its text.</summary>
    public int Cycles { get; private set; }

    /// <summary>Returns the ID to write in place of an object; null if the object itself must be written.</summary>
    public string? ReferenceTo(object value, bool isHidden, bool needsType)
    {
        if (!IsWritten(value, out var written))
        {
            if (!isHidden || visible?.IsWritten(value, out _) != true)
            {
                return null;
            }

            written = Find(value);
        }

        HasReferenceIntoHidden |= written.IsHidden && !isHidden;
        Cycles += written.End == 0 ? 1 : 0;
        written.NeedsType |= needsType;
        return IdOf(written);
    }

    public bool IsWritten(object value) => IsWritten(value, out _);

    /// <summary>Returns the ID of an object that will be written later.</summary>
    public string Reserve(object value) => IdOf(Find(value));

    public WrittenValue Define(object? identity, Type type, bool isHidden)
    {
        var written = identity is null ? new WrittenValue() : Find(identity);
        written.Type = type;
        written.IsHidden = isHidden;
        return written;
    }

    /// <summary>Returns the ID of an object that Json.NET writes with its markers.</summary>
    public string DefineConverted(object value, bool isHidden, bool isRoot)
    {
        var written = Define(value, value.GetType(), isHidden);
        written.Id ??= isRoot && _values.Count == 1 ? RootId : NextId();
        return written.Id;
    }

    /// <summary>Returns whether a collection and the one inside it may have one text, which assumes that neither is shared.</summary>
    public bool TryFlatten(object outer, object inner)
    {
        if (!mayFlatten || _values.ContainsKey(outer) || _values.ContainsKey(inner))
        {
            return false;
        }

        Define(outer, outer.GetType(), isHidden: false).IsFlattened = true;
        Define(inner, inner.GetType(), isHidden: false).IsFlattened = true;
        return true;
    }

    /// <summary>Notes a collection that is written in full wherever it occurs.</summary>
    public void AddCopy(object collection, WrittenValue copy)
    {
        _firstCopies ??= new(ReferenceEqualityComparer.Instance);
        if (_firstCopies.TryAdd(collection, copy))
        {
            return;
        }

        var first = _firstCopies[collection];
        if (first.Annotations.Length == 0)
        {
            Annotate(first, Header.Annotation(Header.Shared, NextId()));
        }

        Annotate(copy, first.Annotations);
    }

    /// <summary>Notes a read-only view, which must stay connected to its collection if the state has that too.</summary>
    public void AddView(WrittenValue view, object inner) => (_views ??= []).Add((view, inner));

    public string NextId() => (++_lastId).ToString(CultureInfo.InvariantCulture);

    public byte[] Complete(ReadOnlySpan<byte> text)
    {
        foreach (var (view, inner) in CollectionsMarshal.AsSpan(_views))
        {
            if (IsWritten(inner, out var written))
            {
                written.NeedsType = true;
                Annotate(view, Header.Annotation(Header.Wraps, IdOf(written)));
            }
        }

        if (_marked is null)
        {
            return text.ToArray();
        }

        List<(int Offset, string Text)> insertions = [];
        foreach (var written in _marked.Where(static one => one.Start >= 0))
        {
            AddMarkers(written, text, insertions);
        }

        insertions.Sort(static (one, other) => one.Offset.CompareTo(other.Offset));
        var result = new byte[text.Length + insertions.Sum(static one => Encoding.UTF8.GetByteCount(one.Text))];
        var (read, filled) = (0, 0);
        foreach (var (offset, inserted) in insertions)
        {
            text[read..offset].CopyTo(result.AsSpan(filled));
            filled += offset - read;
            filled += Encoding.UTF8.GetBytes(inserted, result.AsSpan(filled));
            read = offset;
        }

        text[read..].CopyTo(result.AsSpan(filled));
        return result;
    }

    /// <summary>Leaves its table to the thread's next write. Nothing may use this object afterwards.</summary>
    public void Release()
    {
        _values.Clear();
        _spareValues = _values.Capacity <= MaxKeptValues ? _values : null;
    }

    private void AddMarkers(WrittenValue written, ReadOnlySpan<byte> text, List<(int Offset, string Text)> insertions)
    {
        List<string> markers = written.Id is null ? [] : [$"\"$id\":\"{written.Id}\""];
        var isTyped = written.TypeEnd > 0;
        if (isTyped)
        {
            insertions.Add((written.TypeEnd, written.Annotations));
        }
        else if (written.NeedsType || written.Annotations.Length > 0 || written.Comparer.Length > 0)
        {
            var name = names.Of(written.Type!) + written.Comparer + written.Annotations;
            markers.Add($"\"$type\":\"{JsonEncodedText.Encode(name, JavaScriptEncoder.UnsafeRelaxedJsonEscaping)}\"");
        }

        if (written.IsArray && !isTyped)
        {
            insertions.Add((written.Start, $"{{{string.Join(',', markers)},\"$values\":"));
            insertions.Add((written.End, "}"));
        }
        else if (markers.Count > 0)
        {
            var isEmpty = text[written.Start + 1] == '}';
            insertions.Add((written.Start + 1, string.Join(',', markers) + (isEmpty ? "" : ",")));
        }
    }

    private bool IsWritten(object value, [NotNullWhen(true)] out WrittenValue? written) =>
        _values.TryGetValue(value, out written) && written.Type is not null;

    private WrittenValue Find(object value) => CollectionsMarshal.GetValueRefOrAddDefault(_values, value, out _) ??= new WrittenValue();

    private void Annotate(WrittenValue written, string annotation)
    {
        written.Annotations += annotation;
        (_marked ??= []).Add(written);
    }

    private string IdOf(WrittenValue written)
    {
        (_marked ??= []).Add(written);
        HasReferenceToFlattened |= written.IsFlattened;
        return written.Id ??= written.Start == 0 ? RootId : NextId();
    }
}
