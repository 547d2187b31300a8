using System.Xml;
using System.Xml.Linq;
using Granary.Client;
using Microsoft.AspNetCore.DataProtection.Repositories;

namespace Granary.DataProtection;

/// <summary>
/// Stores each data protection element (a key or a revocation) in one key under a prefix. The interface is synchronous, but it is called
/// rarely.
/// </summary>
/// <remarks>
/// Reading and storing throw <see cref="GranaryException"/> if no server responds or the request is rejected. Data protection logs the
/// error and retries.
/// </remarks>
internal sealed partial class GranaryXmlRepository(IGranaryClient client, string prefix) : IXmlRepository
{
    public IReadOnlyCollection<XElement> GetAllElements()
    {
        var isOwn = Read().ToLookup(IsOwn);
        List<XElement> own = [.. isOwn[true].Select(Parse)];
        return [.. own, .. NestedRings.Inherited([.. isOwn[false].Select(ParseNested).OfType<XElement>()], own)];
    }

    public void StoreElement(XElement element, string friendlyName)
    {
        ArgumentNullException.ThrowIfNull(element);

        // The friendly name is optional. If there is one, it becomes part of the key.
        var name = string.IsNullOrEmpty(friendlyName) ? Guid.NewGuid().ToString() : friendlyName;
        var text = NestedRings.Mark(element, () => Read().Where(IsOwn).Select(Parse)).ToString(SaveOptions.DisableFormatting);
        Blocking.Run(() => client.PutAsync(prefix + name, text));
    }

    private List<KeyValue> Read() => Blocking.Run(async () =>
    {
        var pairs = new List<KeyValue>();
        await foreach (var pair in client.EnumerateAsync(KeyRange.Prefix(prefix)).ConfigureAwait(false))
        {
            pairs.Add(pair);
        }

        return pairs;
    });

    private bool IsOwn(KeyValue stored) => !NestedRings.IsNested(stored.Key.ToString()[prefix.Length..]);

    // Another application's mistake must not stop this one.
    private static XElement? ParseNested(KeyValue stored)
    {
        try
        {
            return Parse(stored);
        }
        catch (XmlException)
        {
            return null;
        }
    }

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
}
