namespace Granary.Upgrade.Fixtures;

/// <summary>Reads the indexes of the shop or the bank.</summary>
internal static class IndexQueries
{
    /// <summary>Returns the response to a query, once its index is no longer being built or checked.</summary>
    public static async Task<string> Call(ShopInstance application, string action, string query)
    {
        var response = "";
        await Eventually.Holds("the index is ready", TryCall, TimeSpan.FromMinutes(1), CancellationToken.None);
        return response;

        async Task<bool> TryCall()
        {
            try
            {
                response = await application.Call(action, query);
                return true;
            }
            catch (HttpRequestException refusal) when (refusal.Message.StartsWith("IndexNotReadyException", StringComparison.Ordinal))
            {
                return false;
            }
        }
    }

    /// <summary>Returns the entries with their revisions, which a rebuild would change.</summary>
    public static async Task<IEnumerable<string>> Entries(ShopInstance application)
    {
        var keys = await application.ReadFolder("orleans/default/indexes");
        var lines = keys.Select(static entry => $"{entry.Key.ToStringUtf8()} at {entry.ModRevision}");
        return lines.Where(static line => line.Contains("/entries/", StringComparison.Ordinal));
    }
}
