using System.Security.Cryptography;
using Microsoft.IdentityModel.Tokens;
using Org.BouncyCastle.Crypto;
using Org.BouncyCastle.Crypto.Parameters;
using Org.BouncyCastle.Crypto.Signers;
using Org.BouncyCastle.Security;

namespace Granary.Security.Jwt;

/// <summary>An Ed25519 key for the EdDSA method of RFC 8037. .NET lacks this signature, so Bouncy Castle computes it.</summary>
internal sealed class Ed25519Key : AsymmetricSecurityKey, ICryptoProvider
{
    public const string Method = "EdDSA";

    private readonly Ed25519PrivateKeyParameters? _private;
    private readonly Ed25519PublicKeyParameters _public;

    private Ed25519Key(Ed25519PrivateKeyParameters? privateKey, Ed25519PublicKeyParameters publicKey)
    {
        _private = privateKey;
        _public = publicKey;
        CryptoProviderFactory = new CryptoProviderFactory { CustomCryptoProvider = this };
    }

    public override int KeySize => Ed25519PublicKeyParameters.KeySize * 8;

    public override PrivateKeyStatus PrivateKeyStatus => _private is null ? PrivateKeyStatus.DoesNotExist : PrivateKeyStatus.Exists;

    [Obsolete("The base class still requires this obsolete member.")]
    public override bool HasPrivateKey => _private is not null;

    /// <param name="pem">SubjectPublicKeyInfo or PKCS #8.</param>
    /// <exception cref="FormatException">The text is not an Ed25519 key.</exception>
    public static Ed25519Key FromPem(string pem) => Parse(pem) switch
    {
        Ed25519PrivateKeyParameters key => new Ed25519Key(key, key.GeneratePublicKey()),
        Ed25519PublicKeyParameters key => new Ed25519Key(null, key),
        _ => throw new FormatException("the file contains no Ed25519 key"),
    };

    public bool IsSupportedAlgorithm(string algorithm, params object[] args) => algorithm == Method;

    public object Create(string algorithm, params object[] args) => new Signatures(this);

    public void Release(object cryptoInstance)
    {
        if (cryptoInstance is Signatures signatures)
        {
            signatures.Dispose();
        }
    }

    private static AsymmetricKeyParameter? Parse(string pem)
    {
        try
        {
            var fields = PemEncoding.Find(pem);
            var der = Convert.FromBase64String(pem[fields.Base64Data]);
            return pem[fields.Label] switch
            {
                "PRIVATE KEY" => PrivateKeyFactory.CreateKey(der),
                "PUBLIC KEY" => PublicKeyFactory.CreateKey(der),
                _ => null,
            };
        }
        catch (Exception exception)
        {
            // The library has no specific exception for invalid bytes.
            throw new FormatException("the file contains no valid key: it must be unencrypted PEM", exception);
        }
    }

    private sealed class Signatures(Ed25519Key key) : SignatureProvider(key, Method)
    {
        public override bool Sign(ReadOnlySpan<byte> data, Span<byte> destination, out int bytesWritten)
        {
            var signature = Sign(data.ToArray());
            bytesWritten = signature.Length;
            return signature.AsSpan().TryCopyTo(destination);
        }

        public override byte[] Sign(byte[] input, int offset, int count)
        {
            var signer = new Ed25519Signer();
            signer.Init(forSigning: true, key._private ?? throw new CryptographicException("a public key can only verify signatures"));
            signer.BlockUpdate(input, offset, count);
            return signer.GenerateSignature();
        }

        public override byte[] Sign(byte[] input) => Sign(input, 0, input.Length);

        public override bool Verify(byte[] input, byte[] signature) => Verify(input, 0, input.Length, signature, 0, signature.Length);

        public override bool Verify(byte[] input, int inputOffset, int inputLength, byte[] signature, int signatureOffset, int signatureLength)
        {
            var signer = new Ed25519Signer();
            signer.Init(forSigning: false, key._public);
            signer.BlockUpdate(input, inputOffset, inputLength);
            return signer.VerifySignature(signature.AsSpan(signatureOffset, signatureLength).ToArray());
        }

        protected override void Dispose(bool disposing)
        {
        }
    }
}
