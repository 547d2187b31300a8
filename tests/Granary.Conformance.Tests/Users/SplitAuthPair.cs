namespace Granary.Conformance.Tests.Users;

/// <summary>Like <see cref="AuthPair"/>, but Granary's keyspace has several ranges, so writes across them take a different path.</summary>
public sealed class SplitAuthPair : AuthPair
{
    protected override string[] OfGranary => ["--initial-range-splits=ab,c"];
}
