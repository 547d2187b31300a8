namespace Granary.Application.Tests.Support;

/// <summary>How the shop's processes get their store.</summary>
public enum ShopDeployment
{
    /// <summary>Three instances, each with a replica.</summary>
    Replicas,

    /// <summary>One instance, with the store in its process.</summary>
    Alone,

    /// <summary>Three instances with a connection string.</summary>
    SeparateGranary,

    /// <inheritdoc cref="SeparateGranary"/>
    SeparateEtcd,
}
