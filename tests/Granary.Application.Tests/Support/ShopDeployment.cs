namespace Granary.Application.Tests.Support;

/// <summary>How the shop's processes get their store.</summary>
public enum ShopDeployment
{
    /// <summary>Three members with <c>GranaryHost</c>.</summary>
    Hosted,

    /// <summary>Three instances with <c>UseGranary()</c>, each with a replica.</summary>
    Replicas,

    /// <summary>One instance with <c>UseGranary()</c>.</summary>
    Alone,

    /// <summary>Three instances with <c>UseGranary()</c> and a connection string.</summary>
    SeparateGranary,

    /// <inheritdoc cref="SeparateGranary"/>
    SeparateEtcd,
}
