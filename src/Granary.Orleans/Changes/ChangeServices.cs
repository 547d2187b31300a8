using Granary.Client;
using Granary.Orleans.Activations;
using Granary.Orleans.Indexes;
using Granary.Orleans.Storage;

namespace Granary.Orleans.Changes;

/// <summary>What all updates and clears of a silo use.</summary>
/// <param name="Client">The store.</param>
/// <param name="States">Its states.</param>
/// <param name="Units">They store the changes.</param>
/// <param name="Keys">Has the key of the notices.</param>
/// <param name="Messages">Removes what belongs to cleared grains.</param>
/// <param name="Contents">Null in a silo without indexes.</param>
internal sealed record ChangeServices(
    IGranaryClient Client, StoredStates States, UnitsOfWork Units, IndexKeys Keys, ClearedGrains Messages, StateContents? Contents = null)
{
    /// <summary>Returns null for a state that no query of this silo finds.</summary>
    public Type? TypeOf(StateAddress address, Bytes value) =>
        Contents?.TypeOf(address, value) ?? Units.Models.StateOf(address.Grain, address.Storage.Name, address.StateName)?.Type;
}
