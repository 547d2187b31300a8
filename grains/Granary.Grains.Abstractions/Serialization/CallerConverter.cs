using Granary.Mvcc.Auth;

namespace Granary.Grains.Serialization;

/// <summary>Converts a <see cref="Caller"/> to and from its serialized form.</summary>
[RegisterConverter]
public sealed class CallerConverter : IConverter<Caller, CallerSurrogate>
{
    public Caller ConvertFromSurrogate(in CallerSurrogate surrogate) =>
        Caller.Restore(surrogate.User, surrogate.TokenRevision, surrogate.IsServer);

    public CallerSurrogate ConvertToSurrogate(in Caller value) =>
        new() { User = value.User, TokenRevision = value.TokenRevision, IsServer = value.IsServer };
}
