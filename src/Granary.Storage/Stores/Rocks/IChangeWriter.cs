namespace Granary.Storage.Stores.Rocks;

/// <summary>Receives <see cref="IOrderedChanges"/>, one family after the other.</summary>
internal interface IChangeWriter
{
    void Put(Family family, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value);

    void Delete(Family family, ReadOnlySpan<byte> key);

    void DeleteRange(Family family, ReadOnlySpan<byte> start, ReadOnlySpan<byte> end);
}
