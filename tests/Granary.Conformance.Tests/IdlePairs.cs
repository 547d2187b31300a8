using System.Collections.Concurrent;
using Granary.Conformance.Tests;

[assembly: AssemblyFixture(typeof(IdlePairs))]

namespace Granary.Conformance.Tests;

/// <summary>
/// The running servers that no test class is using, by kind of <see cref="Pair"/>. Starting a pair costs more than most classes' tests, so
/// classes reuse pairs, one class at a time. The servers are stopped at the end of the run.
/// </summary>
public sealed class IdlePairs : IAsyncDisposable
{
    private static readonly ConcurrentDictionary<Type, ConcurrentBag<(Server Etcd, Server Subject)>> Idle = new();

    public static (Server Etcd, Server Subject)? Take(Type kind) => Of(kind).TryTake(out var pair) ? pair : null;

    public static void Add(Type kind, (Server Etcd, Server Subject) pair) => Of(kind).Add(pair);

    /// <summary>Stops both servers, also when one of them throws.</summary>
    public static Task Stop((Server Etcd, Server Subject) pair) => Task.WhenAll(pair.Etcd.DisposeAsync().AsTask(), pair.Subject.DisposeAsync().AsTask());

    public async ValueTask DisposeAsync() => await Task.WhenAll(Idle.Values.SelectMany(static pairs => pairs).Select(Stop));

    private static ConcurrentBag<(Server Etcd, Server Subject)> Of(Type kind) => Idle.GetOrAdd(kind, static _ => []);
}
