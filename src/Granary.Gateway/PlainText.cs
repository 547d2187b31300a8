using System.Text;

namespace Granary.Gateway;

/// <summary>Plain-text responses for people and scripts.</summary>
internal static class PlainText
{
    public const string Type = "text/plain; charset=utf-8";

    public static Task NotFound(HttpContext context) => Write(context, StatusCodes.Status404NotFound, "404 page not found\n");

    /// <summary>Returns whether the request is a GET, and rejects it otherwise.</summary>
    public static async ValueTask<bool> IsGet(HttpContext context)
    {
        if (HttpMethods.IsGet(context.Request.Method))
        {
            return true;
        }

        context.Response.Headers.Allow = HttpMethods.Get;
        await Write(context, StatusCodes.Status405MethodNotAllowed, "Method Not Allowed\n");
        return false;
    }

    public static Task Write(HttpContext context, int status, string text, string type = Type)
    {
        context.Response.StatusCode = status;
        context.Response.Headers.XContentTypeOptions = "nosniff";
        return Write(context, text, type);
    }

    /// <summary>
    /// Writes a complete response. The length is set, so that headers and body are sent together: some clients stop reading right after the headers.
    /// </summary>
    public static Task Write(HttpContext context, string text, string type = Type)
    {
        context.Response.ContentType = type;
        context.Response.ContentLength = Encoding.UTF8.GetByteCount(text);
        return HttpMethods.IsHead(context.Request.Method) ? Task.CompletedTask : context.Response.WriteAsync(text, context.RequestAborted);
    }
}
