namespace Granary.Orleans.Serialization;

/// <summary>An object or a collection in the text that is being written. The offsets are in bytes.</summary>
internal sealed class WrittenValue
{
    public Type? Type { get; set; }

    /// <summary>The offset of its opening bracket; negative if it is yet to be written, or if Json.NET has written it.</summary>
    public int Start { get; set; } = -1;

    /// <summary>The offset of the quote that ends its type's name, or 0.</summary>
    public int TypeEnd { get; set; }

    /// <summary>0 while it is being written.</summary>
    public int End { get; set; }

    public bool IsArray { get; set; }

    public bool IsHidden { get; set; }

    /// <summary>Whether it has no text of its own to which a reference could point.</summary>
    public bool IsFlattened { get; set; }

    public string? Id { get; set; }

    /// <summary>Whether the text must name its type if it gets an ID. A reference may be read before its target.</summary>
    public bool NeedsType { get; set; }

    /// <summary>The annotation that goes with such a name.</summary>
    public string Comparer { get; set; } = "";

    /// <summary>The annotations that the rest of the state has made necessary.</summary>
    public string Annotations { get; set; } = "";
}
