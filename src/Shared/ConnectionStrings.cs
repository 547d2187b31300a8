using System.Text.RegularExpressions;
using Microsoft.Extensions.Configuration;

namespace Granary.Aspire;

/// <summary>Finds the connection string of an Aspire resource. Granary.Orleans compiles this file too.</summary>
internal static partial class ConnectionStrings
{
    /// <summary>
    /// Reads it by the resource's name, or else by the name that Aspire deploys where environment variables allow only letters, digits
    /// and underscores: <c>my_store</c> for <c>my-store</c>.
    /// </summary>
    public static string? Of(IConfiguration configuration, string name) =>
        configuration.GetConnectionString(name) ?? configuration.GetConnectionString(Unportable().Replace(name, "_"));

    // A run becomes one underscore, because two would separate configuration sections. A leading digit gets one before it.
    [GeneratedRegex("[^A-Za-z0-9]+|^(?=[0-9])")]
    private static partial Regex Unportable();
}
