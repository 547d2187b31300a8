using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;
using Granary.Files;

namespace Granary.Backup.Format;

/// <summary>
/// The header of a framed object, and the protection of its frames: a CRC-32C, or AES-256-GCM with a key. Each tag also covers the header, the object's name,
/// the frame's number and its length word, so frames cannot be reordered, cut off or moved to another object.
/// The README of this folder has the layout.
/// </summary>
internal sealed class FrameProtection : IDisposable
{
    public const int HeaderBytes = CheckOffset + sizeof(uint);

    /// <summary>The maximum size of a frame's content before compression.</summary>
    public const int ContentBytes = 256 << 10;

    /// <summary>The bit of the length word that marks the last frame.</summary>
    public const uint LastFrame = 1u << 31;

    public const int MaxTagBytes = 16;

    private const byte Version = 1;
    private const int VersionOffset = 7;
    private const int KeyIdOffset = 8;
    private const int SaltOffset = 16;
    private const int CheckOffset = 48;
    private const int NonceBytes = 12;

    private readonly AesGcm? _cipher;

    // The SHA-256 of the header and the name, then the nonce: the frame's number and its length word.
    private readonly byte[] _context = new byte[SHA256.HashSizeInBytes + NonceBytes];
    private long _frame;

    private FrameProtection(byte[] header, string name, BackupKey? key)
    {
        Header = header;
        SHA256.HashData([.. header, .. Encoding.UTF8.GetBytes(name)], _context);
        _cipher = key is null ? null : new AesGcm(key.ForObject(header.AsSpan(SaltOffset..CheckOffset)), MaxTagBytes);
    }

    public byte[] Header { get; }

    public int TagBytes => _cipher is null ? sizeof(uint) : MaxTagBytes;

    private static ReadOnlySpan<byte> Magic => "GRANARY"u8;

    private Span<byte> Nonce => _context.AsSpan(SHA256.HashSizeInBytes);

    public static FrameProtection Create(string name, BackupKey? key)
    {
        var header = new byte[HeaderBytes];
        Magic.CopyTo(header);
        header[VersionOffset] = Version;
        BinaryPrimitives.WriteUInt64BigEndian(header.AsSpan(KeyIdOffset), key?.Id ?? BackupKey.NoKeyId);
        RandomNumberGenerator.Fill(header.AsSpan(SaltOffset..CheckOffset));
        BinaryPrimitives.WriteUInt32BigEndian(header.AsSpan(CheckOffset), Crc32C.Compute(header.AsSpan(0, CheckOffset)));
        return new FrameProtection(header, name, key);
    }

    /// <summary>Returns the ID of the key that a header names; <see cref="BackupKey.NoKeyId"/> if the object is not encrypted.</summary>
    /// <exception cref="InvalidDataException">The header is damaged.</exception>
    /// <exception cref="BackupException">The object needs a newer release.</exception>
    public static ulong KeyIdOf(byte[] header, string name)
    {
        if (!header.AsSpan().StartsWith(Magic) || BinaryPrimitives.ReadUInt32BigEndian(header.AsSpan(CheckOffset)) != Crc32C.Compute(header.AsSpan(0, CheckOffset)))
        {
            throw new InvalidDataException("its header does not match its checksum");
        }

        if (header[VersionOffset] != Version)
        {
            throw new BackupException($"{name} has backup format {header[VersionOffset]}, but this release reads format {Version}: use the release that wrote it");
        }

        return BinaryPrimitives.ReadUInt64BigEndian(header.AsSpan(KeyIdOffset));
    }

    /// <exception cref="InvalidDataException">The header is damaged.</exception>
    /// <exception cref="BackupException">The object needs a newer release, or another key.</exception>
    public static FrameProtection Parse(byte[] header, string name, IReadOnlyList<BackupKey> keys)
    {
        var keyId = KeyIdOf(header, name);
        var key = keys.FirstOrDefault(key => key.Id == keyId);
        return keyId == BackupKey.NoKeyId || key is not null ? new FrameProtection(header, name, key)
            : keys.Count == 0 ? throw new BackupException($"{name} is encrypted: pass the server's --backup-key-file as --key-file")
            : throw new BackupException($"{name} is encrypted with another key ({keyId:x16}): add the key file that the server had at that time with another --key-file");
    }

    /// <summary>Computes the tag of the next frame, and encrypts the payload in place if there is a key.</summary>
    public void Protect(uint lengthWord, Span<byte> payload, Span<byte> tag)
    {
        StartFrame(lengthWord);
        if (_cipher is null)
        {
            BinaryPrimitives.WriteUInt32BigEndian(tag, Checksum(payload));
        }
        else
        {
            _cipher.Encrypt(Nonce, payload, payload, tag, _context);
        }
    }

    /// <summary>The reverse of <see cref="Protect"/>. Returns whether the tag matches.</summary>
    public bool TryUnprotect(uint lengthWord, Span<byte> payload, ReadOnlySpan<byte> tag)
    {
        StartFrame(lengthWord);
        try
        {
            _cipher?.Decrypt(Nonce, payload, tag, payload, _context);
            return _cipher is not null || BinaryPrimitives.ReadUInt32BigEndian(tag) == Checksum(payload);
        }
        catch (AuthenticationTagMismatchException)
        {
            return false;
        }
    }

    public void Dispose() => _cipher?.Dispose();

    private void StartFrame(uint lengthWord)
    {
        BinaryPrimitives.WriteInt64BigEndian(Nonce, _frame++);
        BinaryPrimitives.WriteUInt32BigEndian(Nonce[sizeof(long)..], lengthWord);
    }

    private uint Checksum(ReadOnlySpan<byte> payload) => Crc32C.Continue(Crc32C.Compute(_context), payload);
}
