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
    public IReadOnlyCollection<XElement> GetAllElements() => [.. Read().Select(static pair => XElement.Parse(pair.Value.ToString()))];

    public void StoreElement(XElement element, string friendlyName)
    {
        ArgumentNullException.ThrowIfNull(element);

        // The friendly name is optional. If there is one, it becomes part of the key.
        var name = string.IsNullOrEmpty(friendlyName) ? Guid.NewGuid().ToString() : friendlyName;
        var text = element.ToString(SaveOptions.DisableFormatting);
        Wait(() => client.PutAsync(prefix + name, text));
    }

    private List<KeyValue> Read() => Wait(async () =>
    {
        var pairs = new List<KeyValue>();
        await foreach (var pair in client.EnumerateAsync(KeyRange.Prefix(prefix)).ConfigureAwait(false))
        {
            pairs.Add(pair);
        }

        return pairs;
    });

    // Task.Run avoids a deadlock on the caller's synchronization context.
    private static T Wait<T>(Func<Task<T>> call) => Task.Run(call).GetAwaiter().GetResult();
}
