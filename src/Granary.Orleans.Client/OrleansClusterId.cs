using System.Net;

namespace Granary.Orleans.Client;

/// <summary>Discovers the ID that an Orleans client of a Granary cluster must have in <c>ClusterOptions.ClusterId</c>.</summary>
public static class OrleansClusterId
{
    internal const string Path = "/orleans/cluster-id";

    /// <summary>Asks members of one cluster concurrently, and returns the first ID that one of them reports.</summary>
    /// <param name="http">The client for the requests, with its timeout and TLS settings.</param>
    /// <param name="clientUrls">The members' client URLs, such as <c>http://10.0.0.1:2379</c>.</param>
    /// <param name="cancellationToken">A token that cancels the requests.</param>
    /// <exception cref="ArgumentException">There is no URL.</exception>
    /// <exception cref="HttpRequestException">No member has reported the ID. The message gives the cause for each.</exception>
    public static async Task<string> DiscoverAsync(
        HttpClient http, IEnumerable<Uri> clientUrls, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(http);
        ArgumentNullException.ThrowIfNull(clientUrls);
        var urls = clientUrls.Select(static url => new Uri(url, Path)).ToList();
        if (urls.Count == 0)
        {
            throw new ArgumentException("At least one client URL is required.", nameof(clientUrls));
        }

        using var found = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        string? clusterId = null;
        var failures = await Task.WhenAll(urls.Select(Ask)).ConfigureAwait(false);
        cancellationToken.ThrowIfCancellationRequested();
        return clusterId ?? throw new HttpRequestException(
            $"Cannot discover the Orleans cluster ID. A member reports it only with --listen-orleans-url. {string.Join("; ", failures)}");

        // Returns the cause of a failure.
        async Task<string?> Ask(Uri url)
        {
            try
            {
                using var response = await http.GetAsync(url, found.Token).ConfigureAwait(false);
                var text = (await response.Content.ReadAsStringAsync(found.Token).ConfigureAwait(false)).Trim();
                if (response.StatusCode == HttpStatusCode.Forbidden)
                {
                    return $"{url.Authority}: {text}";
                }

                response.EnsureSuccessStatusCode();
                clusterId = text;
                await found.CancelAsync().ConfigureAwait(false);
                return null;
            }
            catch (Exception exception) when (exception is HttpRequestException or OperationCanceledException)
            {
                return $"{url.Authority}: {exception.Message}";
            }
        }
    }
}
