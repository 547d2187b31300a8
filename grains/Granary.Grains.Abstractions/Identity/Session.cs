using Google.Protobuf;

namespace Granary.Grains.Identity;

/// <summary>The session that a simple token represents.</summary>
/// <param name="Token">The token as the client presents it.</param>
/// <param name="User">The token's user.</param>
/// <param name="Password">The hash of the password with which the token was obtained. The token becomes invalid when that changes.</param>
/// <param name="EnabledAt">The auth revision at which authentication was enabled. The token also becomes invalid when that changes.</param>
/// <param name="Index">The applied index of the silo that issued the token.</param>
[GenerateSerializer, Immutable, Alias("Granary.Session")]
public sealed record Session(
    [property: Id(0)] string Token, [property: Id(1)] string User, [property: Id(2)] ByteString Password, [property: Id(3)] ulong EnabledAt, [property: Id(4)] long Index);
