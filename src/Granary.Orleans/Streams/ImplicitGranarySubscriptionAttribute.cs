namespace Granary.Orleans;

/// <summary>Subscribes a grain class to the changes under a key prefix. A change activates its grain if necessary.</summary>
/// <param name="prefix">The key prefix.</param>
/// <remarks>
/// The grain key is the part of the key between the prefix and the next <c>/</c>, or the end of the key. With the prefix <c>jobs/</c>, both
/// <c>jobs/17</c> and <c>jobs/17/state</c> map to the grain <c>17</c>. The class must implement <see cref="IGranarySubscriber"/>, and its
/// silos must call <c>AddGranaryImplicitSubscriptions</c>. If it also implements <c>IGrainWithGuidKey</c> or
/// <c>IGrainWithIntegerKey</c>, that part is parsed as a GUID or a decimal number.
/// </remarks>
/// <example>
/// <code>
/// [ImplicitGranarySubscription("jobs/")]
/// public sealed class JobGrain : Grain, IGranarySubscriber
/// {
///     public Task OnChangesAsync(GranaryChanges changes)
///     {
///         Console.WriteLine($"Job {this.GetPrimaryKeyString()} has {changes.Events.Count} changes");
///         return Task.CompletedTask;
///     }
/// }
/// </code>
/// </example>
[AttributeUsage(AttributeTargets.Class, AllowMultiple = true, Inherited = false)]
public sealed class ImplicitGranarySubscriptionAttribute(string prefix) : Attribute
{
    /// <summary>The key prefix.</summary>
    public string Prefix => prefix;
}
