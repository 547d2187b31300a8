using System.Buffers;
using System.Text;

namespace Granary.Hosting.Listening;

/// <summary>Decodes request headers so that Kestrel accepts the values that grpc-go accepts.</summary>
/// <remarks>
/// Kestrel resets a stream whose <c>:authority</c> is not HOST:PORT, and gRPC clients send socket paths, URLs and endpoint lists there. It has no
/// option to skip that check, but it lets the application choose each header's encoding, and it checks the decoded text. So a malformed authority is
/// decoded as <see cref="Placeholder"/>. That works for every stream of a connection and needs no second parser of HTTP/2.
/// </remarks>
internal static class RequestHeaderEncodings
{
    /// <summary>
    /// Replaces a malformed authority. No part of the original survives, so it cannot match the host whitelist, and no browser has an origin with this
    /// port, so it cannot pass as the same origin.
    /// </summary>
    public const string Placeholder = "malformed.invalid:99999";

    private static readonly Encoding Authority = new AuthorityEncoding();

    private static readonly SearchValues<byte> NameBytes = SearchValues.Create("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789!$&'()-._~"u8);
    private static readonly SearchValues<byte> Ipv6Bytes = SearchValues.Create("ABCDEFabcdef0123456789:."u8);

    /// <summary>Returns the encoding of a header. Unlike Kestrel's default, this UTF-8 replaces invalid bytes instead of closing the connection.</summary>
    public static Encoding Select(string name) => name is ":authority" or "Host" ? Authority : Encoding.UTF8;

    private static bool IsWellFormed(ReadOnlySpan<byte> authority)
    {
        if (authority is [(byte)'[', .. var bracketed])
        {
            var end = bracketed.IndexOfAnyExcept(Ipv6Bytes);
            return end >= "::1".Length && bracketed[end] == ']' && IsEmptyOrPort(bracketed[(end + 1)..]);
        }

        var nameLength = authority.IndexOfAnyExcept(NameBytes);
        return nameLength < 0 || (nameLength > 0 && IsEmptyOrPort(authority[nameLength..]));
    }

    private static bool IsEmptyOrPort(ReadOnlySpan<byte> rest) => rest.IsEmpty || (rest is [(byte)':', _, ..] && !rest[1..].ContainsAnyExceptInRange((byte)'0', (byte)'9'));

    // Kestrel decodes through the pointer overloads, which the base class would implement by copying to arrays.
    private sealed unsafe class AuthorityEncoding : Encoding
    {
        public override int GetCharCount(byte[] bytes, int index, int count) => GetCharCount(bytes.AsSpan(index, count));

        public override int GetCharCount(byte* bytes, int count) => GetCharCount(new ReadOnlySpan<byte>(bytes, count));

        public override int GetCharCount(ReadOnlySpan<byte> bytes) => IsWellFormed(bytes) ? bytes.Length : Placeholder.Length;

        public override int GetChars(byte[] bytes, int byteIndex, int byteCount, char[] chars, int charIndex) => GetChars(bytes.AsSpan(byteIndex, byteCount), chars.AsSpan(charIndex));

        public override int GetChars(byte* bytes, int byteCount, char* chars, int charCount) => GetChars(new ReadOnlySpan<byte>(bytes, byteCount), new Span<char>(chars, charCount));

        public override int GetChars(ReadOnlySpan<byte> bytes, Span<char> chars)
        {
            if (IsWellFormed(bytes))
            {
                return ASCII.GetChars(bytes, chars);
            }

            Placeholder.CopyTo(chars);
            return Placeholder.Length;
        }

        public override int GetMaxCharCount(int byteCount) => Math.Max(byteCount, Placeholder.Length);

        public override int GetByteCount(char[] chars, int index, int count) => ASCII.GetByteCount(chars, index, count);

        public override int GetBytes(char[] chars, int charIndex, int charCount, byte[] bytes, int byteIndex) => ASCII.GetBytes(chars, charIndex, charCount, bytes, byteIndex);

        public override int GetMaxByteCount(int charCount) => charCount;
    }
}
