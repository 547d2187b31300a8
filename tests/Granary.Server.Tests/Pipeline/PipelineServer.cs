using System.Net.WebSockets;
using System.Text;
using System.Text.Json;
using Google.Protobuf;
using Granary.Hosting.InProcess;
using Granary.Hosting.Stores;
using Granary.Mvcc.Auth;
using Granary.Protos;
using Granary.Replication.Roles;
using Granary.TestSupport;
using Grpc.Core;
using Microsoft.Extensions.DependencyInjection;

namespace Granary.Server.Tests.Pipeline;

/// <summary>An in-process server with an audit log and a quota, to which a test sends the same put through any adapter.</summary>
internal sealed class PipelineServer : IAsyncDisposable
{
    public const string PutPath = "/etcdserverpb.KV/Put";
    public const int QuotaBytes = 40_000;

    private readonly string _address = $"http://127.0.0.1:{LoopbackPorts.Take()}";
    private readonly string _auditLog = Path.GetTempFileName();
    private GranaryHost _host = null!;

    public IServiceProvider Services => _host.Services;

    public ScriptedLeadership Leadership => (ScriptedLeadership)Services.GetRequiredService<ILeadership>();

    public IEnumerable<JsonElement> AuditEntries => File.ReadAllLines(_auditLog).Select(static line => JsonElement.Parse(line));

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    /// <param name="configure">Replaces services of the store.</param>
    public static async Task<PipelineServer> Start(Action<StoreHost>? configure = null)
    {
        var server = new PipelineServer();
        var settings = new Dictionary<string, string>
        {
            ["engine"] = "memory",
            ["listen-client-urls"] = server._address,
            ["advertise-client-urls"] = server._address,
            ["log-level"] = "fatal",
            ["audit-log"] = server._auditLog,
            ["quota-backend-bytes"] = $"{QuotaBytes}",
        };
        server._host = await GranaryHost.Start(settings, Configure, Cancellation);
        return server;

        void Configure(ISiloBuilder silo)
        {
            var store = ScriptedLeadership.AddTo(silo);
            configure?.Invoke(store);
        }
    }

    /// <summary>Sends a put, and returns its status.</summary>
    public async Task<(StatusCode Code, string Text)> Put(Adapter adapter, PutRequest request, bool requiresLeader = false, TimeSpan? timeout = null)
    {
        try
        {
            if (adapter is Adapter.Json or Adapter.WebSocket)
            {
                var headers = new Dictionary<string, string> { ["Grpc-Metadata-Hasleader"] = requiresLeader ? "true" : "false" };
                if (timeout is { } time)
                {
                    headers["Grpc-Timeout"] = $"{time.TotalMilliseconds}m";
                }

                var json = JsonFormatter.Default.Format(request);
                var response = JsonElement.Parse(await (adapter == Adapter.Json ? Post(json, headers) : OverWebSocket(json, headers)));
                return response.TryGetProperty("code", out var code) ? ((StatusCode)code.GetInt32(), response.GetProperty("message").GetString()!) : (StatusCode.OK, "");
            }

            await (adapter == Adapter.InProcess
                ? InProcess(request, requiresLeader, timeout)
                : OverGrpc(request, requiresLeader, timeout, adapter == Adapter.GrpcLibrary));
            return (StatusCode.OK, "");
        }
        catch (RpcException exception)
        {
            return (exception.StatusCode, exception.Status.Detail);
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _host.DisposeAsync();
        File.Delete(_auditLog);
    }

    private async Task OverGrpc(PutRequest request, bool requiresLeader, TimeSpan? timeout, bool isCompressed)
    {
        var headers = new Metadata { { "hasleader", requiresLeader ? "true" : "false" } };
        if (isCompressed)
        {
            // The lean path leaves a compressed request to the library.
            headers.Add("grpc-internal-encoding-request", "gzip");
        }

        using var channel = Channels.To(_address);
        await new KV.KVClient(channel).PutAsync(request, headers, DateTime.UtcNow + timeout, Cancellation);
    }

    private async Task InProcess(PutRequest request, bool requiresLeader, TimeSpan? timeout)
    {
        using var ended = new CancellationTokenSource(timeout ?? Timeout.InfiniteTimeSpan);
        using var call = new InProcessCall(
            PutPath, new CallOrigin(Caller.Anonymous, "in-cluster"), requiresLeader, ended.Token,
            CancellationToken.None);
        await Services.GetRequiredService<InProcessAdapter>().Call(request, call);
    }

    private async Task<string> Post(string json, Dictionary<string, string> headers)
    {
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        headers.ToList().ForEach(header => http.DefaultRequestHeaders.Add(header.Key, header.Value));
        using var response = await http.PostAsync($"{_address}/v3/kv/put", new StringContent(json), Cancellation);
        return await response.Content.ReadAsStringAsync(Cancellation);
    }

    private async Task<string> OverWebSocket(string json, Dictionary<string, string> headers)
    {
        using var socket = new ClientWebSocket { Options = { Proxy = null } };
        headers.ToList().ForEach(header => socket.Options.SetRequestHeader(header.Key, header.Value));
        await socket.ConnectAsync(new Uri($"ws{_address["http".Length..]}/v3/kv/put"), Cancellation);
        await socket.SendAsync(Encoding.UTF8.GetBytes(json), WebSocketMessageType.Text, endOfMessage: true, Cancellation);
        using var message = WebSocketStream.CreateReadableMessageStream(socket);
        return await new StreamReader(message).ReadToEndAsync(Cancellation);
    }
}
