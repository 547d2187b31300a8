using System.Globalization;

namespace Granary.Orleans;

/// <summary>Converts between Orleans' ETags and mod revisions.</summary>
internal static class ETags
{
    public static string Of(long revision) => revision.ToString(CultureInfo.InvariantCulture);

    /// <summary>Returns -1, which is the mod revision of no key, for an ETag that is not a number.</summary>
    public static long Revision(string etag) => long.TryParse(etag, CultureInfo.InvariantCulture, out var revision) ? revision : -1;
}
