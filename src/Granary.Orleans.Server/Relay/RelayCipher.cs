using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;

namespace Granary.Orleans.Server.Relay;

/// <summary>Encrypts and authenticates the messages between one process and one relaying silo, with AES-GCM. It is thread-safe.</summary>
/// <remarks>
/// Programs that can reach a silo's ports need not have access to the store, and the silos' connections need not have TLS. The key derives
/// from the sender's secret, which is new in each process, and from the relay's address, whose generation is new in each process too. The
/// nonce is the direction and the request's sequence number. So no nonce repeats, and a message is valid for only one exchange.
/// </remarks>
internal sealed class RelayCipher(byte[] secret, SiloAddress relay)
{
    public const int SecretBytes = 32;

    private const int NonceBytes = 12;
    private const int TagBytes = 16;

    private readonly byte[] _key = HKDF.DeriveKey(
        HashAlgorithmName.SHA256, secret, SecretBytes, info: Encoding.UTF8.GetBytes($"granary relay {relay.ToParsableString()}"));

    public enum Direction
    {
        Request = 0,
        Response = 1,
    }

    public byte[] Encrypt(Direction direction, long sequence, ReadOnlySpan<byte> plain)
    {
        var message = new byte[TagBytes + plain.Length];
        using var aes = new AesGcm(_key, TagBytes);
        aes.Encrypt(NonceOf(direction, sequence), plain, message.AsSpan(TagBytes), message.AsSpan(0, TagBytes));
        return message;
    }

    /// <summary>Returns null unless the message was encrypted with the same secret, relay, direction and sequence number.</summary>
    public byte[]? Decrypt(Direction direction, long sequence, byte[]? message)
    {
        if (message is not { Length: >= TagBytes })
        {
            return null;
        }

        var plain = new byte[message.Length - TagBytes];
        using var aes = new AesGcm(_key, TagBytes);
        try
        {
            aes.Decrypt(NonceOf(direction, sequence), message.AsSpan(TagBytes), message.AsSpan(0, TagBytes), plain);
            return plain;
        }
        catch (AuthenticationTagMismatchException)
        {
            return null;
        }
    }

    private static byte[] NonceOf(Direction direction, long sequence)
    {
        var nonce = new byte[NonceBytes];
        BinaryPrimitives.WriteInt32BigEndian(nonce, (int)direction);
        BinaryPrimitives.WriteInt64BigEndian(nonce.AsSpan(sizeof(int)), sequence);
        return nonce;
    }
}
