using System.Globalization;
using System.Net;
using System.Net.Sockets;

namespace Granary.Settings;

/// <summary>A listen address: an IP address and port, or the path of a Unix socket.</summary>
/// <param name="Text">The URL as it was given.</param>
/// <param name="EndPoint">The address, unless it is a socket file.</param>
/// <param name="SocketPath">The socket file, unless it is an address.</param>
/// <param name="IsSecure">Whether the listener uses TLS.</param>
internal sealed record ListenUrl(string Text, IPEndPoint? EndPoint, string? SocketPath, bool IsSecure)
{
    public static readonly ListenUrl Default = Parse("http://localhost:2379");

    /// <summary>Whether the address stands for all of the machine's addresses, so that it cannot be advertised.</summary>
    public bool IsWildcard => EndPoint?.Address is { } address && (address.Equals(IPAddress.Any) || address.Equals(IPAddress.IPv6Any));

    /// <exception cref="FormatException">The text is not a valid listen URL.</exception>
    public static ListenUrl Parse(string text)
    {
        foreach (var scheme in (string[])["unix://", "unixs://"])
        {
            if (text.StartsWith(scheme, StringComparison.Ordinal) && text.Length > scheme.Length)
            {
                return new ListenUrl(text, null, text[scheme.Length..], IsSecure: scheme == "unixs://");
            }
        }

        text = WithBrackets(text);
        if (!Uri.TryCreate(text, UriKind.Absolute, out var url) || url.Scheme is not ("http" or "https") || url.AbsolutePath != "/")
        {
            throw new FormatException($"\"{text}\" is not of the form http://ADDRESS:PORT, https://ADDRESS:PORT, unix://PATH or unixs://PATH");
        }

        if (url.IsDefaultPort && !text.TrimEnd('/').EndsWith($":{url.Port}", StringComparison.Ordinal))
        {
            throw new FormatException($"\"{text}\" has no port");
        }

        var address = url.Host.Equals("localhost", StringComparison.OrdinalIgnoreCase) ? IPAddress.Loopback
            : IPAddress.TryParse(url.Host, out var parsed) ? parsed
            : throw new FormatException($"\"{text}\": the host must be an IP address or localhost");

        // [::] means all addresses, also on a machine without IPv6.
        address = address.Equals(IPAddress.IPv6Any) && !Socket.OSSupportsIPv6 ? IPAddress.Any : address;
        return new ListenUrl(text, new IPEndPoint(address, url.Port), null, IsSecure: url.Scheme == "https");
    }

    /// <summary>Adds the brackets that are missing when a template such as <c>http://$(POD_IP):2380</c> is filled in with an IPv6 address.</summary>
    public static string WithBrackets(string url) =>
        url.Split("://", 2) is [("http" or "https") and var scheme, var rest] && rest.LastIndexOf(':') is > 0 and var colon
        && !rest.StartsWith('[') && IPAddress.TryParse(rest[..colon], out var address) && address.AddressFamily == AddressFamily.InterNetworkV6
            ? $"{scheme}://[{rest[..colon]}]{rest[colon..]}"
            : url;

    public override string ToString() => Text.ToString(CultureInfo.InvariantCulture);
}
