namespace Granary.TestShop;

public interface ICartGrain : IGrainWithStringKey
{
    /// <summary>Adds an item and saves it. Returns the number of items.</summary>
    Task<long> Add();

    /// <summary>Adds an item that is saved only at deactivation. Returns the name of the grain's member.</summary>
    Task<string> AddUnsaved();

    Task<long> Count();

    /// <summary>Clears the state. Returns the number of items.</summary>
    Task<long> Clear();

    /// <summary>Adds an item that makes the state larger than several chunks.</summary>
    Task<long> Attach();

    /// <summary>Registers a reminder that puts the key <c>ticks/CART</c> at each tick. Returns its name.</summary>
    Task<string> Remind();

    /// <summary>Describes the whole state and the reminders.</summary>
    Task<string> Describe();
}
