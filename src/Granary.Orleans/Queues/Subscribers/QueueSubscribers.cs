using Granary.Orleans.Queues.Subscribers;

namespace Granary.Orleans;

/// <summary>
/// The grain classes with implicit subscriptions. From a class's first start until you retire it, its items wait in their queues while no
/// silo has it. It is a service of the silo.
/// </summary>
public sealed class QueueSubscribers
{
    private readonly SubscriberRecords _records;

    internal QueueSubscribers(SubscriberRecords records) => _records = records;

    /// <summary>Returns the full names of the classes that no running silo has.</summary>
    public async Task<IReadOnlyList<string>> ListAbsentAsync(CancellationToken cancellationToken = default)
    {
        await _records.Refresh().WaitAsync(cancellationToken);
        return [.. _records.Classes.All.Where(static one => !one.IsRunning).Select(static one => one.Name).Order(StringComparer.Ordinal)];
    }

    /// <summary>Ends the subscriptions of a class that has been removed or renamed. The items that wait only for it are deleted.</summary>
    /// <param name="className">The name of the class, with or without its namespace.</param>
    /// <param name="cancellationToken">A token that cancels the call.</param>
    /// <returns>False if no subscriber has this name, for example because it is retired already.</returns>
    /// <exception cref="InvalidOperationException">A running silo has the class, or several absent classes have the name.</exception>
    public async Task<bool> RetireAsync(string className, CancellationToken cancellationToken = default)
    {
        ArgumentException.ThrowIfNullOrWhiteSpace(className);
        await _records.Refresh().WaitAsync(cancellationToken);
        var named = Array.FindAll(_records.Classes.All, one => one.Names.Contains(className.Trim()));
        var absent = Array.FindAll(named, static one => !one.IsRunning);
        if (absent is [var retired])
        {
            await _records.Delete(retired.Type, cancellationToken);
            return true;
        }

        if (absent.Length > 1)
        {
            throw new InvalidOperationException($"Name one of these classes: {string.Join(", ", absent.Select(static one => one.Name))}.");
        }

        return named is [] ? false : throw new InvalidOperationException($"A running silo has {className}. Deploy without it first.");
    }
}
