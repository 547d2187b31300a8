using System.Xml.Linq;
using Granary.Client;
using Microsoft.AspNetCore.DataProtection.Repositories;

namespace Granary.DataProtection;

internal sealed partial class GranaryXmlRepository : IDeletableXmlRepository
{
    public bool DeleteElements(Action<IReadOnlyCollection<IDeletableElement>> chooseElements)
    {
        ArgumentNullException.ThrowIfNull(chooseElements);
        var elements = Read().FindAll(IsOwn).ConvertAll(static pair => new StoredElement(pair));
        chooseElements(elements);
        foreach (var element in elements.Where(static one => one.DeletionOrder is not null).OrderBy(static one => one.DeletionOrder))
        {
            try
            {
                // An element that was rewritten since it was read stays, and the interface then forbids deleting later ones. One that is already gone counts as deleted.
                var key = element.KeyValue.Key;
                var result = Blocking.Run(
                    () => client.Txn().If(When.ModRevision(key) == element.KeyValue.ModRevision).Then(Op.Delete(key)).Else(Op.Range(key))
                        .CommitAsync());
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

    private sealed class StoredElement(KeyValue pair) : IDeletableElement
    {
        public KeyValue KeyValue => pair;

        public XElement Element { get; } = Parse(pair);

        public int? DeletionOrder { get; set; }
    }
}
