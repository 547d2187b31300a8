using System.Globalization;
using System.Text.Json;
using Granary.Api.Services;
using Granary.Gateway;

namespace Granary.WebConsole;

/// <summary>Serves how far each member's replica lags, which the gateway cannot ask other members. With authentication enabled, it requires the root role.</summary>
internal sealed class LagEndpoint(IMembers members, ConsoleCalls calls)
{
    /// <summary>The path under /console/.</summary>
    public const string Path = "lag";

    /// <summary>Responds with an object that maps the decimal ID of each responding member to the log records that it lacks, compared with the most recent one.</summary>
    public async Task Serve(HttpContext context)
    {
        context.Response.Headers.CacheControl = "no-store";
        if (!await PlainText.IsGet(context) || await calls.RequireAdmin(context) is null)
        {
            return;
        }

        var indexes = await members.AppliedIndexes(context.RequestAborted);
        context.Response.ContentType = GatewayErrors.JsonType;
        await using var json = new Utf8JsonWriter(context.Response.BodyWriter);
        json.WriteStartObject();
        foreach (var (id, index) in indexes)
        {
            json.WriteNumber(id.ToString(CultureInfo.InvariantCulture), indexes.Max(static member => member.Index) - index);
        }

        json.WriteEndObject();
        await json.FlushAsync(context.RequestAborted);
    }
}
