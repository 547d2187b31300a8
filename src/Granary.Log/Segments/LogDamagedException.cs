namespace Granary.Log.Segments;

/// <summary>The log on disk differs from what was made durable. It was left untouched.</summary>
public sealed class LogDamagedException(string file, long offset, string damage, Exception? inner = null)
    : Exception(
        $"The log is damaged: {file} at offset {offset}: {damage}. Nothing was changed. " +
        "Keep a copy of the directory, then restore the store from a snapshot or restore the file from a backup.",
        inner)
{
    /// <summary>The full path of the file in which the damage was found.</summary>
    public string File { get; } = file;

    /// <summary>The offset in <see cref="File"/> of the first invalid unit.</summary>
    public long Offset { get; } = offset;

    /// <summary>What is wrong there.</summary>
    public string Damage { get; } = damage;
}
