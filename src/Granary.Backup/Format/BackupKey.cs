using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;

namespace Granary.Backup.Format;

/// <summary>The secret from which the key of each encrypted object is derived.</summary>
public sealed class BackupKey
{
    /// <summary>The key ID of an object that is not encrypted.</summary>
    public const ulong NoKeyId = 0;

    private const int MinBytes = 32;
    private const int MaxFileBytes = 4096;
    private const int KeyBytes = 32;

    private readonly byte[] _secret;

    private BackupKey(byte[] secret)
    {
        _secret = secret;
        Id = BinaryPrimitives.ReadUInt64BigEndian(Derive([], "granary backup key id"u8)) | 1;
    }

    /// <summary>Identifies the key in objects and messages without revealing it. Never 0.</summary>
    public ulong Id { get; }

    /// <summary>Reads a key file. Text, such as hex or base64, is used without its byte order mark and whitespace, so that an editor cannot change the key.</summary>
    /// <exception cref="FormatException">The file is too short or too long.</exception>
    /// <exception cref="IOException">The file cannot be read.</exception>
    public static BackupKey Read(string path)
    {
        using var file = File.OpenRead(path);
        var bytes = new byte[MaxFileBytes + 1];
        bytes = bytes[..file.ReadAtLeast(bytes, bytes.Length, throwOnEndOfStream: false)];
        using var decoder = new StreamReader(new MemoryStream(bytes), Encoding.UTF8, detectEncodingFromByteOrderMarks: true);
        var text = string.Concat(decoder.ReadToEnd().Where(static letter => letter is not (' ' or '\t' or '\r' or '\n')));
        var secret = text.All(static letter => letter is > ' ' and <= '~') ? Encoding.ASCII.GetBytes(text) : bytes;
        return secret.Length >= MinBytes && bytes.Length <= MaxFileBytes
            ? new BackupKey(secret)
            : throw new FormatException($"{path} must hold {MinBytes} to {MaxFileBytes} random bytes or characters: create it with `openssl rand -hex 32`");
    }

    internal byte[] ForObject(ReadOnlySpan<byte> salt) => Derive(salt, "granary backup object"u8);

    private byte[] Derive(ReadOnlySpan<byte> salt, ReadOnlySpan<byte> purpose)
    {
        var key = new byte[KeyBytes];
        HKDF.DeriveKey(HashAlgorithmName.SHA256, _secret, key, salt, purpose);
        return key;
    }
}
