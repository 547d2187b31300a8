using Google.Protobuf;
using Granary.Conformance.Tests.Compatibility;

namespace Granary.Conformance.Tests;

/// <summary>An etcd and the subject under test, which receive the same requests.</summary>
public abstract class Pair(params string[] flags) : IAsyncLifetime
{
    private Server? _etcd;
    private Server? _subject;

    /// <summary>Flags that etcd does not have.</summary>
    protected virtual string[] OfGranary => [];

    /// <summary>Whether the servers pass from one test class to the next.</summary>
    protected virtual bool IsReused => true;

    public Server Etcd => _etcd ?? throw new InvalidOperationException("The pair is not started.");

    public Server Subject => _subject ?? throw new InvalidOperationException("The pair is not started.");

    public async ValueTask InitializeAsync()
    {
        Needs.Use(Need.Etcd);
        (_etcd, _subject) = IdlePairs.Take(GetType()) ?? await Start(TestContext.Current.CancellationToken);
    }

    /// <summary>Leaves the servers to the next test class that needs this kind of pair, unless one of them has exited.</summary>
    public async ValueTask DisposeAsync()
    {
        GC.SuppressFinalize(this);
        if (_etcd is null || _subject is null)
        {
            return;
        }

        if (!IsReused || !_etcd.IsRunning || !_subject.IsRunning)
        {
            await IdlePairs.Stop((_etcd, _subject));
            return;
        }

        try
        {
            await Reset(TestContext.Current.CancellationToken);
        }
        catch
        {
            await IdlePairs.Stop((_etcd, _subject));
            throw;
        }

        IdlePairs.Add(GetType(), (_etcd, _subject));
    }

    /// <summary>Removes the state that <see cref="Level"/> does not remove before each test.</summary>
    internal virtual async Task Reset(CancellationToken cancellationToken)
    {
        foreach (var server in (Server[])[Etcd, Subject])
        {
            foreach (var lease in (await new Lease.LeaseClient(server.Channel).LeaseLeasesAsync(new LeaseLeasesRequest(), cancellationToken: cancellationToken)).Leases)
            {
                // The lease may have expired meanwhile, so the response is not checked.
                await Calls.Invoke(server, new LeaseRevokeRequest { ID = lease.ID }, cancellationToken);
            }
        }
    }

    private async Task<(Server Etcd, Server Subject)> Start(CancellationToken cancellationToken)
    {
        // etcd's crash durability is not tested here, and it is much faster without flushes.
        var etcd = Server.Start(Product.Etcd, cancellationToken, [.. flags, "--unsafe-no-fsync"]);
        var subject = TestSupport.Subject.Start(cancellationToken, [.. flags, .. TestSupport.Subject.IsGranary ? OfGranary : []]);
        try
        {
            await Task.WhenAll(etcd, subject);
            return (await etcd, await subject);
        }
        catch
        {
            foreach (var started in ((Task<Server>[])[etcd, subject]).Where(static start => start.IsCompletedSuccessfully))
            {
                await (await started).DisposeAsync();
            }

            throw;
        }
    }

    /// <summary>
    /// Brings both servers to the same revision, compacted and without keys, so that each test starts from equal states. Returns the
    /// revision.
    /// </summary>
    internal async Task<long> Level(CancellationToken cancellationToken)
    {
        CallNotes.LeaveOut();
        var filler = Requests.Put("filler");
        var etcd = await RevisionAfter(Etcd, filler, cancellationToken);
        var subject = await RevisionAfter(Subject, filler, cancellationToken);
        while (etcd != subject)
        {
            if (etcd < subject)
            {
                etcd = await RevisionAfter(Etcd, filler, cancellationToken);
            }
            else
            {
                subject = await RevisionAfter(Subject, filler, cancellationToken);
            }
        }

        var everything = Requests.Delete("\0", "\0");
        var revision = await RevisionAfter(Etcd, everything, cancellationToken);
        await RevisionAfter(Subject, everything, cancellationToken);
        var compaction = Requests.Compact(revision);
        await Calls.Invoke(Etcd, compaction, cancellationToken);
        await Calls.Invoke(Subject, compaction, cancellationToken);
        return revision;
    }

    internal async Task<(Answer Etcd, Answer Subject)> Invoke(IMessage request, CancellationToken cancellationToken)
    {
        var etcd = Calls.Invoke(Etcd, request, cancellationToken);
        var subject = Calls.Invoke(Subject, request, cancellationToken);
        return (await etcd, await subject);
    }

    /// <summary>The last log lines of a server that exited unexpectedly; empty while both run.</summary>
    internal string LastWords() => string.Concat(new[] { Etcd, Subject }
        .Where(server => !server.IsRunning)
        .Select(server => $"\n{server.Product} has died:\n{string.Join('\n', server.Log.Split('\n').TakeLast(60))}"));

    private static async Task<long> RevisionAfter(Server server, IMessage request, CancellationToken cancellationToken)
    {
        var answer = await Calls.Invoke(server, request, cancellationToken);
        return answer.Message switch
        {
            PutResponse put => put.Header.Revision,
            DeleteRangeResponse delete => delete.Header.Revision,
            _ => throw new InvalidOperationException($"{server.Product} cannot be prepared: to {Rendering.Of(request)} it says {answer}{(server.IsRunning ? "" : $", because it died:\n{server.Log}")}"),
        };
    }
}

/// <summary>The pair with default settings.</summary>
public sealed class DefaultPair : Pair;
