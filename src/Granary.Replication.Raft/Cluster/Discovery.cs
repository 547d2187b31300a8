using System.Net.Sockets;
using Granary.Replication.Engines;
using Granary.Replication.Raft.Network;
using Granary.Replication.Raft.Wire;

namespace Granary.Replication.Raft.Cluster;

/// <summary>Asks processes for their cluster state, without being a member of their cluster.</summary>
internal static class Discovery
{
    private const string OtherSecurity = "It is running, so compare its secret or its peer TLS settings with this member's";

    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(5);

    /// <summary>Returns one response for each member.</summary>
    /// <exception cref="EngineFailedException">A member refuses this new read replica.</exception>
    public static async Task<IReadOnlyList<Response>> Ask(
        RaftEngineOptions options, IEnumerable<(string Name, IReadOnlyList<string> Urls)> members, CancellationToken cancellationToken) =>
        await Task.WhenAll(members.Select(async member =>
        {
            var responses = await Task.WhenAll(member.Urls.Select(url => Ask(options, member.Name, url, cancellationToken)));
            var failed = responses.FirstOrDefault() ?? new Response(member.Name, Url: "") { Failure = "it has no URL" };
            return responses.Newest() ?? Array.Find(responses, static response => response.Failure is null) ?? failed;
        }));

    /// <summary>The response with the most recent state; null if none has a state.</summary>
    public static Response? Newest(this IEnumerable<Response> responses) => responses
        .Where(static response => response.State is not null)
        .MaxBy(static response => (response.State!.IsConfirmed, response.State.Cluster.Sequence));

    /// <summary>Why the responses have no state.</summary>
    public static string Failures(this IEnumerable<Response> responses) =>
        string.Join("; ", responses.Select(static response => $"{response.Url}: {response.Failure ?? "it is not a member yet"}"));

    private static async Task<Response> Ask(RaftEngineOptions options, string name, string url, CancellationToken cancellationToken)
    {
        using var deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        deadline.CancelAfter(Timeout);
        try
        {
            var hello = options.IsReadReplica && !options.Directory.Exists
                ? new Hello { IsReadReplica = true, PeerUrls = { options.PeerUrls } }
                : new Hello();
            using var connection = await PeerConnection.Connect(url, hello, options.Security, deadline.Token);
            if (connection.Remote.Refusal == Refusal.NotAuthenticated)
            {
                throw new EngineFailedException(MemberErrors.NotAuthenticated);
            }

            var response = await connection.Receive(PeerResponse.Parser, MessageLimits.StateBytes, deadline.Token);
            return new Response(name, url) { State = response.State, MemberId = connection.Remote.MemberId };
        }
        catch (Exception exception) when (PeerConnection.IsFailure(exception))
        {
            cancellationToken.ThrowIfCancellationRequested();
            var failure = exception is OperationCanceledException ? "no response" : exception.GetBaseException().Message;
            var isUnreachable = exception is OperationCanceledException
                or SocketException { SocketErrorCode: SocketError.ConnectionRefused };
            return isUnreachable || !await MemberProbe.IsRunning(url, deadline.Token)
                ? new Response(name, url) { Failure = failure }
                : new Response(name, url) { Failure = $"{failure.TrimEnd('.')}. {OtherSecurity}", IsRunning = true };
        }
    }

    /// <summary>What a listed member has responded. Without a state and without a failure, it has no data and waits too.</summary>
    internal sealed record Response(string Name, string Url)
    {
        public StateResult? State { get; init; }

        public ulong MemberId { get; init; }

        public string? Failure { get; init; }

        /// <summary>Whether a member is known to run there despite the failure.</summary>
        public bool IsRunning { get; init; }

        /// <summary>Whether it may have data. A founder that has never seen a leader has none, unless it was restored.</summary>
        public bool HasStore =>
            State is { } state && (state.IsConfirmed || state.Cluster.HasOrigin || state.Cluster.Members.Any(ClusterStates.HasStarted));

        public override string ToString() => $"{Name} at {Url}";
    }
}
