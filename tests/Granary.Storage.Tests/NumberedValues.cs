using System.Text;
using Granary.Storage.Stores;

namespace Granary.Storage.Tests;

/// <summary>Current values whose keys and content follow from their numbers.</summary>
internal static class NumberedValues
{
    public static byte[] Key(int number) => Encoding.ASCII.GetBytes($"{number:D6}");

    public static byte[] Value(int number, int bytes)
    {
        var value = new byte[bytes];
        new Random(number).NextBytes(value);
        return value;
    }

    public static void Write(IStore store, int count, int bytes, int first = 0)
    {
        using var batch = store.CreateBatch();
        foreach (var numbers in Enumerable.Range(first, count).Chunk(20))
        {
            Array.ForEach(numbers, number => batch.Put(Family.Latest, Key(number), Value(number, bytes)));
            store.Write(batch);
        }
    }

    public static byte[]? Read(IStoreSnapshot snapshot, int number) =>
        snapshot.Read(Family.Latest, Key(number), 0, static (value, _) => value.ToArray());
}
