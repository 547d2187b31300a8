using System.Globalization;
using System.Net.Sockets;
using System.Text.Json;
using Granary.Api.Membership;
using Granary.Gateway;

namespace Granary.WebConsole;

/// <summary>Serves how far each member's replica lags, which the gateway cannot ask other members. With authentication enabled, it requires the root role.</summary>
internal sealed class LagEndpoint(IMembers members, ConsoleCalls calls)
{
    /// <summary>The path under /console/.</summary>
    public const string Path = "lag";

    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(2);

    /// <summary>Responds with an object that maps the decimal ID of each responding member to the log records that it lacks, compared with the most recent one.</summary>
    /// <remarks>With <c>?witnesses</c>, it also maps each witness that accepts a connection to null.</remarks>
    public async Task Serve(HttpContext context)
    {
        context.Response.Headers.CacheControl = "no-store";
        if (!await PlainText.IsGet(context) || await calls.RequireAdmin(context) is null)
        {
            return;
        }

        var indexes = await members.AppliedIndexes(context.RequestAborted);
        var witnesses = context.Request.Query.ContainsKey("witnesses") ? await ReachableWitnesses(context.RequestAborted) : [];
        context.Response.ContentType = GatewayErrors.JsonType;
        await using var json = new Utf8JsonWriter(context.Response.BodyWriter);
        json.WriteStartObject();
        foreach (var (id, index) in indexes)
        {
            json.WriteNumber(id.ToString(CultureInfo.InvariantCulture), indexes.Max(static member => member.Index) - index);
        }

        foreach (var id in witnesses)
        {
            json.WriteNull(id.ToString(CultureInfo.InvariantCulture));
        }

        json.WriteEndObject();
        await json.FlushAsync(context.RequestAborted);
    }

    // A witness has no silo to call, and only the leader exchanges Raft messages with it.
    private async Task<List<ulong>> ReachableWitnesses(CancellationToken cancellationToken)
    {
        List<ulong> reachable = [];
        foreach (var member in await members.List(mustBeCurrent: false))
        {
            if (member is { Name.Length: > 0, ClientURLs.Count: 0 }
                && (await Task.WhenAll(member.PeerURLs.Select(url => Accepts(new Uri(url), cancellationToken)))).Contains(true))
            {
                reachable.Add(member.ID);
            }
        }

        return reachable;
    }

    private static async Task<bool> Accepts(Uri url, CancellationToken cancellationToken)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        timeout.CancelAfter(ConnectTimeout);
        using var client = new TcpClient();
        try
        {
            await client.ConnectAsync(url.IdnHost, url.Port, timeout.Token);
            return true;
        }
        catch (Exception exception) when (exception is SocketException or OperationCanceledException)
        {
            return false;
        }
    }
}
