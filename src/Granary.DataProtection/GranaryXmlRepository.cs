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
internal sealed class GranaryXmlRepository(IGranaryClient client, string prefix) : IDeletableXmlRepository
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

    public bool DeleteElements(Action<IReadOnlyCollection<IDeletableElement>> chooseElements)
    {
        ArgumentNullException.ThrowIfNull(chooseElements);
        var elements = Read().ConvertAll(static pair => new StoredElement(pair));
        chooseElements(elements);
        foreach (var element in elements.Where(static one => one.DeletionOrder is not null).OrderBy(static one => one.DeletionOrder))
        {
            try
            {
                // An element that was rewritten since it was read stays, and the interface then forbids deleting later ones. One that is already gone counts as deleted.
                var key = element.Pair.Key;
                var result = Wait(() => client.Txn().If(When.ModRevision(key) == element.Pair.ModRevision).Then(Op.Delete(key)).Else(Op.Range(key)).CommitAsync());
                if (!result.HasSucceeded && result.Results[0].Range!.KeyValues.Count > 0)
                {
                    return false;
                }
            }
            catch (GranaryException)
            {
                return false;
            }
        }

        return true;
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

    private sealed class StoredElement(KeyValue pair) : IDeletableElement
    {
        public KeyValue Pair => pair;

        public XElement Element { get; } = XElement.Parse(pair.Value.ToString());

        public int? DeletionOrder { get; set; }
    }
}
