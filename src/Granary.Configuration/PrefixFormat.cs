using Granary.Client;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Logging;

namespace Granary.Configuration;

/// <summary>One setting for each key under a prefix. If two keys map to the same setting, the last in byte order wins.</summary>
internal sealed partial class PrefixFormat(string prefix, bool requiresSeparator, ILogger logger) : ISettingsFormat
{
    private bool _hasWarned;

    public KeyRange Keys => KeyRange.Prefix(prefix);

    public IDictionary<string, string?> Parse(RangeState state)
    {
        var settings = new Dictionary<string, string?>(StringComparer.OrdinalIgnoreCase);
        foreach (var (key, keyValue) in state.Pairs)
        {
            var path = key.ToString()[prefix.Length..];
            var isSibling = prefix is [.., not ('/' or ':')] && path is [not ('/' or ':'), ..];
            if (isSibling && requiresSeparator)
            {
                continue;
            }

            // A prefix such as "shop_" has a separator of its own.
            if (isSibling && char.IsLetterOrDigit(prefix[^1]) && !_hasWarned)
            {
                _hasWarned = true;
                LogSibling(logger, prefix, key);
            }

            var name = path.Replace("/", ConfigurationPath.KeyDelimiter, StringComparison.Ordinal).TrimStart(':');
            if (name.Length > 0)
            {
                settings[name] = StoredText.AsUtf8(keyValue.Value).ToString();
            }
        }

        return settings;
    }

    [LoggerMessage(2, LogLevel.Warning, "The prefix '{Prefix}' also loads '{Key}'. End it with a slash, or set RequiresSeparator.")]
    private static partial void LogSibling(ILogger logger, string prefix, Bytes key);
}
