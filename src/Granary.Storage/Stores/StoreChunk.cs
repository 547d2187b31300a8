namespace Granary.Storage.Stores;

/// <summary>A part of a family.</summary>
/// <param name="LastKey">An inclusive upper bound of its keys.</param>
/// <param name="Bytes">Its size.</param>
public readonly record struct StoreChunk(byte[] LastKey, long Bytes);
