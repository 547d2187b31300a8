using System.Data.Common;
using System.Globalization;
using Microsoft.Extensions.Configuration;

namespace Granary.Client;

/// <summary>Reads a client's options from a connection string or a configuration section. No error repeats the text, which may contain a password.</summary>
internal static class ClientSettings
{
    private const string Endpoints = "Endpoints";
    private const string ConnectionString = "ConnectionString";

    private static readonly string[] Names =
    [
        Endpoints, "UserName", "Password", "Secret", "SecretFile", "TokenFile", "CaFile", "CertificateFile", "KeyFile",
        "CallTimeout", "ConnectTimeout", "KeepAlivePingDelay", "KeepAlivePingTimeout",
    ];

    /// <exception cref="ArgumentException">The text is invalid.</exception>
    public static void Apply(GranaryClientOptions options, string connectionString) => Apply(options, Parse(connectionString));

    /// <summary>Applies a section, whose single settings override those of its connection string.</summary>
    /// <exception cref="ArgumentException">A setting is invalid.</exception>
    public static void Apply(GranaryClientOptions options, IConfiguration section)
    {
        var settings = Parse((section as IConfigurationSection)?.Value ?? section[ConnectionString] ?? "");
        foreach (var child in section.GetChildren().Where(static child => !child.Key.Equals(ConnectionString, StringComparison.OrdinalIgnoreCase)))
        {
            // The endpoints and the secrets may be an array.
            var separator = child.Key.Equals("Secret", StringComparison.OrdinalIgnoreCase) ? '\n' : ',';
            settings[child.Key] = child.Value ?? string.Join(separator, child.GetChildren().Select(static item => item.Value));
        }

        Apply(options, settings);
    }

    /// <summary>Reads the settings <c>Secret</c> and <c>SecretFile</c>. Returns null if neither is set.</summary>
    /// <exception cref="ArgumentException">The secret cannot be used. The message names the setting, after the prefix.</exception>
    public static ClusterSecret? SecretOf(string? text, string? file, string prefix)
    {
        try
        {
            return (text, file) switch
            {
                (null, null) => null,
                (_, null) => ClusterSecret.Parse(text),
                (null, _) => ClusterSecret.Read(file),
                _ => throw new ArgumentException($"Set only one of {prefix}Secret and {prefix}SecretFile."),
            };
        }
        catch (FormatException exception)
        {
            throw new ArgumentException($"{prefix}{(file is null ? "Secret" : "SecretFile")}: {exception.Message}.");
        }
    }

    private static Dictionary<string, string?> Parse(string connectionString)
    {
        var settings = new DbConnectionStringBuilder();
        try
        {
            // It may start with the endpoints alone.
            settings.ConnectionString = connectionString.Split(';')[0].Contains('=', StringComparison.Ordinal) ? connectionString : $"{Endpoints}={connectionString}";
        }
        catch (ArgumentException)
        {
            throw new ArgumentException("The connection string is malformed. Write NAME=VALUE;NAME=VALUE, with a value that contains a semicolon in quotes.");
        }

        return settings.Keys.Cast<string>().ToDictionary(static name => name, name => (string?)settings[name], StringComparer.OrdinalIgnoreCase);
    }

    // Settings that are separated by anything but a semicolon become part of an endpoint, which the client's own check would quote.
    private static string CheckEndpoint(string endpoint) =>
        endpoint.Contains('@', StringComparison.Ordinal) ? throw new ArgumentException("An endpoint cannot contain credentials: set UserName and Password.")
        : Uri.TryCreate(endpoint, UriKind.Absolute, out var uri) && uri.Scheme is "http" or "https" && !endpoint.Contains('=', StringComparison.Ordinal) ? endpoint
        : throw new ArgumentException("An endpoint is not http://HOST:PORT or https://HOST:PORT. Separate endpoints by commas, and settings by semicolons.");

    private static void Apply(GranaryClientOptions options, Dictionary<string, string?> settings)
    {
        if (settings.Keys.Except(Names, StringComparer.OrdinalIgnoreCase).Any())
        {
            throw new ArgumentException($"A setting of the Granary client is unknown. The settings are {string.Join(", ", Names)}.");
        }

        foreach (var endpoint in Text(Endpoints)?.Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries) ?? [])
        {
            options.Endpoints.Add(CheckEndpoint(endpoint));
        }

        (options.UserName, options.Password) = (Text("UserName") ?? options.UserName, Text("Password") ?? options.Password);
        options.Secret = SecretOf(Text("Secret"), Text("SecretFile"), prefix: "")?.Text ?? options.Secret;
        options.TokenFile = Text("TokenFile") ?? options.TokenFile;
        (options.CallTimeout, options.ConnectTimeout) = (Time("CallTimeout") ?? options.CallTimeout, Time("ConnectTimeout") ?? options.ConnectTimeout);
        options.KeepAlivePingDelay = Time("KeepAlivePingDelay") ?? options.KeepAlivePingDelay;
        options.KeepAlivePingTimeout = Time("KeepAlivePingTimeout") ?? options.KeepAlivePingTimeout;
        if (Text("CaFile") is { } caFile)
        {
            options.CaFile = PemFile.OfAuthorities(caFile);
            options.TrustedAuthorities.AddRange(options.CaFile.Certificates);
        }

        if (Text("CertificateFile") is { } certificateFile)
        {
            options.CertificateFile = PemFile.OfClient(certificateFile, Text("KeyFile"));
            options.ClientCertificate = options.CertificateFile.Certificates[0];
        }
        else if (Text("KeyFile") is not null)
        {
            throw new ArgumentException("KeyFile needs CertificateFile.");
        }

        string? Text(string name) => settings.GetValueOrDefault(name) is { Length: > 0 } text ? text : null;

        // TimeSpan would read a bare number as days.
        TimeSpan? Time(string name) => Text(name) is not { } text ? null
            : double.TryParse(text, NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out var seconds) && seconds <= int.MaxValue ? TimeSpan.FromSeconds(seconds)
            : TimeSpan.TryParse(text, CultureInfo.InvariantCulture, out var time) ? time
            : throw new ArgumentException($"{name} must be a number of seconds, or a time such as 00:00:10.");
    }
}
