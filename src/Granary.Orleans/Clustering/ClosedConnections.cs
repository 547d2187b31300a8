using System.Threading.Channels;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Granary.Orleans.Clustering;

/// <summary>Reports that a connection between this silo and another has closed, which is the first sign of a killed process.</summary>
internal sealed class ClosedConnections : IConfigureOptions<SiloConnectionOptions>
{
    private readonly Channel<bool> _closed =
        Channel.CreateBounded<bool>(new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropWrite });

    /// <summary>Waits until a connection has closed since the last call.</summary>
    public async Task WaitForNext(CancellationToken cancellationToken) => await _closed.Reader.ReadAsync(cancellationToken);

    public void Configure(SiloConnectionOptions options)
    {
        options.ConfigureSiloInboundConnection(Observe);
        options.ConfigureSiloOutboundConnection(Observe);
    }

    private void Observe(IConnectionBuilder builder) => builder.Use(next => async connection =>
    {
        try
        {
            await next(connection);
        }
        finally
        {
            _closed.Writer.TryWrite(true);
        }
    });
}
