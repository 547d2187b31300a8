using Granary.Client;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.DataProtection.KeyManagement;
using Microsoft.Extensions.DependencyInjection;

namespace Granary.DataProtection;

/// <summary>Stores ASP.NET Core Data Protection keys in Granary or etcd.</summary>
public static class GranaryDataProtectionExtensions
{
    /// <summary>Stores the key ring under a prefix, using the registered <see cref="IGranaryClient"/>.</summary>
    /// <param name="builder">The data protection builder.</param>
    /// <param name="prefix">The key prefix. Use a different one for each application.</param>
    /// <example>
    /// <code>
    /// builder.Services.AddGranaryClient(options =&gt; options.Endpoints.Add("http://localhost:2379"));
    /// builder.Services.AddDataProtection().PersistKeysToGranary("data-protection/shop/");
    /// </code>
    /// </example>
    public static IDataProtectionBuilder PersistKeysToGranary(this IDataProtectionBuilder builder, string prefix = "data-protection/")
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentException.ThrowIfNullOrEmpty(prefix);
        builder.Services.AddOptions<KeyManagementOptions>()
            .Configure<IGranaryClient>((options, client) => options.XmlRepository = new GranaryXmlRepository(client, prefix));
        return builder;
    }
}
