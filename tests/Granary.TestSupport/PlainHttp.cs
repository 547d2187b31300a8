namespace Granary.TestSupport;

/// <summary>Sends plain HTTP requests to a server.</summary>
public static class PlainHttp
{
    private static readonly HttpClient Client = new();

    /// <summary>Returns the response body, regardless of the status.</summary>
    public static async Task<string> Get(string url, CancellationToken cancellationToken)
    {
        using var response = await Client.GetAsync(url, cancellationToken);
        return await response.Content.ReadAsStringAsync(cancellationToken);
    }
}
