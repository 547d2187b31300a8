using Granary.Client;
using Microsoft.Extensions.Configuration;

namespace Granary.Configuration;

/// <summary>One setting for each key under a prefix. If two keys map to the same setting, the last in byte order wins.</summary>
internal sealed class PrefixFormat(string prefix, bool requiresSeparator) : ISettingsFormat
{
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

            var name = path.Replace("/", ConfigurationPath.KeyDelimiter, StringComparison.Ordinal).TrimStart(':');
            if (name.Length > 0)
            {
                settings[name] = StoredText.AsUtf8(keyValue.Value).ToString();
            }
        }

        return settings;
    }
}
