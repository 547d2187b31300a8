using System.Buffers;
using Newtonsoft.Json;

namespace Granary.Orleans.Storage;

/// <summary>Lends Json.NET its buffers, which are otherwise larger than most states.</summary>
internal sealed class PooledCharacters : IArrayPool<char>
{
    public static PooledCharacters Instance { get; } = new();

    public char[] Rent(int minimumLength) => ArrayPool<char>.Shared.Rent(minimumLength);

    public void Return(char[]? array) => ArrayPool<char>.Shared.Return(array!);
}
