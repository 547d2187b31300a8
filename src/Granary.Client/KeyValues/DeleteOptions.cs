using Granary.Protos;

namespace Granary.Client;

/// <summary>Options for deleting keys.</summary>
public sealed record DeleteOptions
{
    internal static readonly DeleteOptions Default = new();

    /// <summary>Whether to return the deleted key-values.</summary>
    public bool ReturnPrevious { get; init; }

    internal DeleteRangeRequest Request(KeyRange range) => new() { Key = range.Key.Wrapped, RangeEnd = range.End.Wrapped, PrevKv = ReturnPrevious };
}
