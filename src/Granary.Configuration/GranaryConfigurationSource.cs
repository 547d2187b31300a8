using Granary.Client;
using Microsoft.Extensions.Configuration;

namespace Granary.Configuration;

/// <summary>A configuration source that reads the keys under a prefix, or a JSON document.</summary>
public sealed class GranaryConfigurationSource : IConfigurationSource
{
    private bool? _requiresSeparator;

    /// <summary>The endpoints, credentials and timeouts of the source's client.</summary>
    public GranaryClientOptions Client { get; } = new();

    /// <summary>
    /// The key prefix, such as <c>config/</c>. The rest of a key is the name of the setting, with <c>/</c> or <c>:</c> between its
    /// sections.
    /// </summary>
    public string Prefix { get; set; } = "";

    /// <summary>
    /// Whether the prefix must be followed by <c>/</c> or <c>:</c>, unless it ends with one, so that <c>config/shop</c> does not load the
    /// keys under <c>config/shop-admin/</c>. By default it must if it ends with a letter or a digit.
    /// </summary>
    public bool RequiresSeparator
    {
        get => _requiresSeparator ?? (Prefix is [.., var last] && char.IsLetterOrDigit(last));
        set => _requiresSeparator = value;
    }

    /// <summary>The key of a JSON document to load instead of the keys under <see cref="Prefix"/>, or null.</summary>
    public string? JsonKey { get; set; }

    /// <summary>
    /// Whether the application starts even if the settings cannot be read. If true, they are loaded as soon as a server responds; if false,
    /// startup fails. In both cases, loaded settings remain available while the servers are unreachable.
    /// </summary>
    public bool IsOptional { get; set; }

    /// <summary>How long startup waits for the settings. The default is 10 seconds.</summary>
    public TimeSpan LoadTimeout { get; set; } = TimeSpan.FromSeconds(10);

    /// <summary>
    /// Called for errors after startup: the settings cannot be read, a document is invalid, or a reload callback throws.
    /// The provider keeps watching. A lost connection is not an error; the changes made in the meantime are applied after reconnecting.
    /// </summary>
    public Action<Exception>? OnError { get; set; }

    /// <inheritdoc/>
    public IConfigurationProvider Build(IConfigurationBuilder builder) => new GranaryConfigurationProvider(this);
}
