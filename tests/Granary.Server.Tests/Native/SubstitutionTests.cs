using System.Reflection;
using System.Xml.Linq;
using Granary.TestSupport;

namespace Granary.Server.Tests.Native;

public sealed class SubstitutionTests
{
    // A new version of Orleans may rename them.
    [Fact]
    public void The_native_build_removes_the_source_maps_of_the_dashboard()
    {
        var resources = Assembly.Load("Orleans.Dashboard").GetManifestResourceNames();
        var substitutions = XDocument.Load(Path.Combine(Repository.Root, "src", "Granary.Server", "Native", "Substitutions.xml"));
        Assert.Equal(
            resources.Where(static name => name.EndsWith(".map", StringComparison.Ordinal)),
            substitutions.Descendants("resource").Select(static resource => resource.Attribute("name")!.Value));
    }
}
