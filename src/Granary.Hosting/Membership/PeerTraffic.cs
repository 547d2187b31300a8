using System.Buffers;
using System.Buffers.Binary;
using System.IO.Pipelines;
using System.Net;
using Granary.Grains.Replication;
using Granary.Hosting.Listening;
using Granary.Hosting.Metrics;
using Granary.Replication;
using Microsoft.AspNetCore.Connections;
using Orleans.Configuration;
using Orleans.Runtime;
using Orleans.Serialization.Buffers;
using Orleans.Serialization.Codecs;
using Orleans.Serialization.Session;

namespace Granary.Hosting.Membership;

/// <summary>Counts the bytes of Orleans' connections between silos, by the other silo, and closes each one that is silent.</summary>
/// <remarks>
/// Orleans sends in both directions over a connection, and only its preamble identifies the silo that opened one. The preamble is a length and an
/// object in Orleans' version-tolerant wire format. It is read here without being consumed.
/// </remarks>
internal sealed class PeerTraffic(PeerMetrics metrics, SerializerSessionPool sessions, LeaderConnection leader)
{
    private const int MaxPreambleBytes = 1024;
    private const uint SiloAddressField = 2;

    // Two silos probe each other every two seconds, so only a spare connection can be silent and healthy. Orleans does not replace it.
    // It is shorter than a request's timeout.
    private const int MaxSilentSeconds = 5;

    private static readonly TimeSpan PreambleTimeout = TimeSpan.FromSeconds(5);

    public void Count(SiloConnectionOptions connections)
    {
        connections.ConfigureSiloOutboundConnection(builder => builder.Use(next => connection => Serve(connection.RemoteEndPoint, connection, next)));
        connections.ConfigureSiloInboundConnection(builder => builder.Use(next => async connection => await Serve(await PeekSender(connection.Transport.Input), connection, next)));
    }

    // After a partition, TCP can take minutes to retransmit, or to notice that the other side is gone. A new connection works immediately.
    // Silence is measured per connection: Orleans keeps sending on a half-open one after the other silo has opened a new one.
    private async Task Serve(EndPoint? silo, ConnectionContext connection, ConnectionDelegate next)
    {
        if (silo is null)
        {
            await next(connection);
            return;
        }

        var silentSeconds = 0;
        var second = TimeSpan.FromSeconds(1);
        await using var timer = CoarseClock.Instance.CreateTimer(_ => CloseIfSilent(), state: null, second, second);
        try
        {
            await metrics.TrafficOf(silo).Serve(
                connection, counted => BulkWriter.Serve(counted, next), onReceived: () => Volatile.Write(ref silentSeconds, 0));
        }
        finally
        {
            leader.OnClosed(silo);
        }

        // Ticks are counted, so that a pause of this process closes nothing.
        void CloseIfSilent()
        {
            if (Interlocked.Increment(ref silentSeconds) == MaxSilentSeconds)
            {
                connection.Abort();
            }
        }
    }

    // Any failure leaves the connection uncounted, and Orleans reports it when it reads the same bytes.
    private async Task<EndPoint?> PeekSender(PipeReader input)
    {
        using var timeout = new CancellationTokenSource(PreambleTimeout);
        try
        {
            var length = (await Peek(input, sizeof(int), timeout.Token)) is [_, _, _, _] prefix ? BinaryPrimitives.ReadInt32LittleEndian(prefix) : 0;
            return length is > 0 and <= MaxPreambleBytes ? Sender((await Peek(input, sizeof(int) + length, timeout.Token))[sizeof(int)..])?.Endpoint : null;
        }
        catch (Exception)
        {
            return null;
        }
    }

    private static async Task<byte[]> Peek(PipeReader input, int count, CancellationToken cancellationToken)
    {
        var buffer = (await input.ReadAtLeastAsync(count, cancellationToken)).Buffer;
        var bytes = buffer.Slice(0, Math.Min(count, buffer.Length)).ToArray();
        input.AdvanceTo(buffer.Start);
        return bytes;
    }

    private SiloAddress? Sender(byte[] preamble)
    {
        using var session = sessions.GetSession();
        var reader = Reader.Create(preamble, session);
        reader.ReadFieldHeader();
        ReferenceCodec.MarkValueField(session);
        for (var id = 0u; reader.ReadFieldHeader() is { IsEndBaseOrEndObject: false } field;)
        {
            if ((id += field.FieldIdDelta) == SiloAddressField)
            {
                return sessions.CodecProvider.GetCodec<SiloAddress>().ReadValue(ref reader, field);
            }

            reader.ConsumeUnknownField(field);
        }

        return null;
    }
}
