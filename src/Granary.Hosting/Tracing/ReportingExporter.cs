using System.Diagnostics;
using OpenTelemetry;
using OpenTelemetry.Exporter;

namespace Granary.Hosting.Tracing;

/// <summary>The OTLP exporter, with a log line when exports start to fail and when they recover. The library reports a failure only to its event source.</summary>
internal sealed partial class ReportingExporter(OtlpExporterOptions options, ILogger logger) : OtlpTraceExporter(options)
{
    private readonly Uri _endpoint = options.Endpoint;

    // Only the processor's one worker exports.
    private bool _isFailing;

    public override ExportResult Export(in Batch<Activity> activityBatch)
    {
        var result = base.Export(activityBatch);
        var isFailing = result != ExportResult.Success;
        if (isFailing && !_isFailing)
        {
            Log.Failing(logger, _endpoint.Authority);
        }
        else if (_isFailing && !isFailing)
        {
            Log.Recovered(logger, _endpoint.Authority);
        }

        _isFailing = isFailing;
        return result;
    }

    private static partial class Log
    {
        [LoggerMessage(2, LogLevel.Warning, "Cannot export traces to {Address}, so spans are lost. Check that --distributed-tracing-address names a running OTLP gRPC receiver.")]
        public static partial void Failing(ILogger logger, string address);

        [LoggerMessage(3, LogLevel.Information, "Exporting traces to {Address} again.")]
        public static partial void Recovered(ILogger logger, string address);
    }
}
