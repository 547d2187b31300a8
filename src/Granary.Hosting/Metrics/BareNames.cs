using System.IO.Compression;
using Microsoft.Net.Http.Headers;

namespace Granary.Hosting.Metrics;

/// <summary>
/// Removes the empty braces that the exporter writes after the name of a series without labels. etcd has none, and some scripts look for
/// <c>NAME VALUE</c>.
/// </summary>
/// <param name="exporter">The exporter's scrape endpoint.</param>
internal sealed class BareNames(RequestDelegate exporter)
{
    private const string Gzip = "gzip";

    public async Task Serve(HttpContext context)
    {
        // Otherwise the exporter would compress the page before it can be edited.
        var isPacked = context.Request.GetTypedHeaders().AcceptEncoding.Any(static one => one.Value == Gzip && one.Quality is not 0);
        context.Request.Headers.Remove(HeaderNames.AcceptEncoding);

        var response = context.Response.Body;
        using var page = new MemoryStream();
        context.Response.Body = page;
        try
        {
            await exporter(context);
        }
        finally
        {
            context.Response.Body = response;
        }

        var bare = page.GetBuffer().AsMemory(0, WithoutEmptyBraces(page.GetBuffer().AsSpan(0, (int)page.Length)));
        if (!isPacked)
        {
            await response.WriteAsync(bare, context.RequestAborted);
            return;
        }

        context.Response.Headers.ContentEncoding = Gzip;
        await using var packed = new GZipStream(response, CompressionLevel.Fastest, leaveOpen: true);
        await packed.WriteAsync(bare, context.RequestAborted);
    }

    /// <summary>Compacts the lines in place, and returns the new length.</summary>
    internal static int WithoutEmptyBraces(Span<byte> page)
    {
        var written = 0;
        for (var rest = page; !rest.IsEmpty;)
        {
            var line = rest[..(rest.IndexOf((byte)'\n') is >= 0 and var end ? end + 1 : rest.Length)];
            rest = rest[line.Length..];

            // A name contains no brace, so the first brace of a line that is not a comment opens its labels.
            var braces = line[0] == '#' ? -1 : line.IndexOf((byte)'{');
            if (braces >= 0 && line[braces..].StartsWith("{}"u8))
            {
                line[..braces].CopyTo(page[written..]);
                written += braces;
                line = line[(braces + 2)..];
            }

            line.CopyTo(page[written..]);
            written += line.Length;
        }

        return written;
    }
}
