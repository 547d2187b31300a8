using Granary.Hosting.Internals;

namespace Granary.Hosting.Membership;

/// <summary>
/// Hides Orleans' errors about a stopping silo that cannot update the membership table. On Raft that is no fault: the last members of a cluster always stop
/// without a quorum. The engine logs it in one line.
/// </summary>
internal sealed class QuietSiloStop(LogLevel level)
{
    private volatile bool _isStopping;

    public void Begin() => _isStopping = true;

    public void AddTo(LoggerFilterOptions filters)
    {
        string?[] categories = [OrleansInternals.MembershipCategory, typeof(SiloLifecycleSubject).FullName];
        foreach (var category in level == LogLevel.Debug ? [] : categories)
        {
            filters.Rules.Add(new LoggerFilterRule(providerName: null, category, LogLevel.Error, (_, _, _) => !_isStopping));
        }
    }
}
