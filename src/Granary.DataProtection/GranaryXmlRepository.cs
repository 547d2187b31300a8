using System.Xml;
using System.Xml.Linq;
using Granary.Client;
using Microsoft.AspNetCore.DataProtection.Repositories;
using Microsoft.Extensions.Logging;

namespace Granary.DataProtection;

/// <summary>
/// Stores each data protection element (a key or a revocation) in one key under a prefix. The interface is synchronous, but it is called
/// rarely.
/// </summary>
/// <remarks>
/// Reading and storing throw <see cref="GranaryException"/> if no server responds or the request is rejected. Data protection logs the
/// error and retries.
/// </remarks>
internal sealed partial class GranaryXmlRepository(IGranaryClient client, string prefix, ILogger logger) : IXmlRepository
{
    public IReadOnlyCollection<XElement> GetAllElements() => [.. Read().Select(Parse)];

    public void StoreElement(XElement element, string friendlyName)
    {
        ArgumentNullException.ThrowIfNull(element);

        // The friendly name is optional. If there is one, it becomes part of the key.
        var name = string.IsNullOrEmpty(friendlyName) ? Guid.NewGuid().ToString() : friendlyName;
        var text = element.ToString(SaveOptions.DisableFormatting);
        Blocking.Run(() => client.PutAsync(prefix + name, text));
    }

    private List<KeyValue> Read() => Blocking.Run(async () =>
    {
        var pairs = new List<KeyValue>();
        await foreach (var pair in client.EnumerateAsync(KeyRange.Prefix(prefix)).ConfigureAwait(false))
        {
            pairs.Add(pair);
        }

        if (pairs.Find(pair => pair.Key.ToString().AsSpan(prefix.Length).Contains('/')) is { } nested)
        {
            LogNestedRing(logger, prefix, nested.Key);
        }

        return pairs;
    });

    // Skipping an invalid element could hide a revocation.
    private static XElement Parse(KeyValue stored)
    {
        try
        {
            return XElement.Parse(StoredText.AsUtf8(stored.Value).ToString().TrimStart());
        }
        catch (XmlException exception)
        {
            throw new XmlException($"The key ring's element '{stored.Key}' is not XML; correct or move it. {exception.Message}", exception);
        }
    }

    [LoggerMessage(
        1,
        LogLevel.Warning,
        "The key ring under '{Prefix}' includes '{Key}', which seems to belong to another application, so both can use the same master " +
        "keys. Pass each application's own prefix to PersistKeysToGranary, and copy the keys that it has used there.")]
    private static partial void LogNestedRing(ILogger logger, string prefix, Bytes key);
}
