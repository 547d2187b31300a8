using System.Globalization;

namespace Granary.Orleans;

/// <summary>Converts between Orleans' ETags and mod revisions.</summary>
internal static class ETags
{
    public static string Of(long revision) => revision.ToString(CultureInfo.InvariantCulture);

    /// <exception cref="FormatException">The ETag was not issued by these providers.</exception>
    public static long Revision(string etag) => long.Parse(etag, CultureInfo.InvariantCulture);
}
