using System.Globalization;
using System.Text.Json;
using Granary.Api.Usage;
using Granary.Gateway;
using Granary.Grains.Usage;
using Granary.Storage.Replicas;

namespace Granary.WebConsole;

/// <summary>Serves the statistics of the last hour as JSON. With authentication enabled, it requires the root role.</summary>
internal sealed class HistoryEndpoint(History history, Replica replica, RequestSamples requests, ConsoleCalls calls)
{
    /// <summary>The path under /console/.</summary>
    public const string Path = "history";

    /// <summary>
    /// Responds with all samples, or with those after <c>?after=</c>, in Unix milliseconds: their times, and for each name one value per sample,
    /// null if there was nothing to measure. Then follows this member's load on each range: its first key in base64, and reads and writes per
    /// second. Errors are those of the gateway.
    /// </summary>
    public async Task Serve(HttpContext context)
    {
        if (!await PlainText.IsGet(context))
        {
            return;
        }

        context.Response.Headers.CacheControl = "no-store";
        if (await calls.RequireAdmin(context) is null)
        {
            return;
        }

        _ = long.TryParse(context.Request.Query["after"], NumberStyles.None, CultureInfo.InvariantCulture, out var after);
        var (times, values) = history.After(after);
        context.Response.ContentType = GatewayErrors.JsonType;
        await using var json = new Utf8JsonWriter(context.Response.BodyWriter);
        json.WriteStartObject();
        json.WriteNumber("intervalMilliseconds", History.Interval.TotalMilliseconds);
        json.WriteStartArray("times");
        foreach (var time in times)
        {
            json.WriteNumberValue(time);
        }

        json.WriteEndArray();
        json.WriteStartObject("series");
        for (var i = 0; i < History.Names.Count; i++)
        {
            json.WriteStartArray(History.Names[i]);
            for (var at = i; at < values.Length; at += History.Names.Count)
            {
                Write(json, values[at]);
            }

            json.WriteEndArray();
        }

        json.WriteEndObject();
        json.WriteStartArray("ranges");
        var map = replica.State.Ranges;
        foreach (var (at, range) in (map is null ? [] : RangeReport.Rates(map, requests.Read().Requests)).Index())
        {
            json.WriteStartObject();
            json.WriteBase64String("start", map!.StartAt(at).Span);
            json.WritePropertyName("reads");
            Write(json, range.Reads);
            json.WritePropertyName("writes");
            Write(json, range.Writes);
            json.WriteEndObject();
        }

        json.WriteEndArray();
        json.WriteEndObject();
        await json.FlushAsync(context.RequestAborted);
    }

    private static void Write(Utf8JsonWriter json, double value)
    {
        if (double.IsNaN(value))
        {
            json.WriteNullValue();
        }
        else
        {
            json.WriteNumberValue(Math.Round(value, 3));
        }
    }
}
