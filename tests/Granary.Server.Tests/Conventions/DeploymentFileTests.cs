using System.Net;
using System.Security.Cryptography;
using System.Text.RegularExpressions;
using Granary.Hosting;
using Granary.Settings;
using Granary.TestSupport;
using YamlDotNet.RepresentationModel;

namespace Granary.Server.Tests.Conventions;

/// <summary>The files that users deploy as they are open no store to other machines.</summary>
public sealed partial class DeploymentFileTests : IDisposable
{
    private static readonly string Folder = Path.Combine(Repository.Root, "silo-config");

    private readonly DirectoryInfo _home = Directory.CreateTempSubdirectory("granary-deployment-");

    public DeploymentFileTests() => File.WriteAllText(SecretFile, RandomNumberGenerator.GetHexString(64));

    public static TheoryData<string> ConfigurationFiles => NamesOf(Folder, "*.yml");

    public static TheoryData<string> Manifests => NamesOf(Path.Combine(Folder, "kubernetes"), "*.yaml");

    private string SecretFile => Path.Combine(_home.FullName, "secret");

    public void Dispose() => _home.Delete(recursive: true);

    [Fact]
    public void Compose_publishes_only_on_loopback()
    {
        var compose = Path.Combine(Repository.Root, "docker-compose.yml");
        var ports = ValuesOf(compose, "ports").SelectMany(static list => (YamlSequenceNode)list).ToList();

        Assert.NotEmpty(ports);
        Assert.All(ports, static port => Assert.StartsWith("127.0.0.1:", $"{port}", StringComparison.Ordinal));
        Assert.Empty(ValuesOf(compose, "network_mode"));
    }

    [Theory]
    [MemberData(nameof(ConfigurationFiles))]
    public void A_configuration_file_is_valid_and_closed(string name)
    {
        var file = Path.Combine(_home.FullName, name);
        File.WriteAllText(file, WithOwnSecret(File.ReadAllText(Path.Combine(Folder, name))));

        AssertClosed(Read([], file));
    }

    [Theory]
    [MemberData(nameof(Manifests))]
    public void A_manifest_is_closed_and_its_probes_need_no_secret(string name)
    {
        var file = Path.Combine(Folder, "kubernetes", name);
        var flags = ((YamlSequenceNode)ValuesOf(file, "args").Single())
            .Select(argument => WithOwnSecret($"{argument}").Replace("$(POD_NAME)", "granary-0").Replace("$(POD_IP)", "10.0.0.1"))
            .Select(static argument => argument.Replace("$(POD_NAMESPACE)", "store")[2..].Split('=', 2))
            .ToDictionary(static flag => flag[0], static flag => flag.ElementAtOrDefault(1) ?? "true");
        if (flags.ContainsKey("engine"))
        {
            flags["postgres"] = "postgresql://db/granary";
        }

        var options = Read(flags, file: null);

        AssertClosed(options);
        Assert.Contains("granary.store.svc", options.Tls.Hosts);
        Assert.Equal("http://[::]:2381", Assert.Single(options.ListenMetricsUrls).Text);
        Assert.All(ValuesOf(file, "httpGet"), static probe => Assert.Equal("metrics", $"{probe["port"]}"));
    }

    private static void AssertClosed(ServerOptions options)
    {
        Assert.True(options.Tls.Secret is not null || options.ListenClientUrls.All(IsLoopback), "the client port is open");
        Assert.True(options.PeerTls.Secret is not null || options.ListenPeerUrls.All(IsLoopback), "the peer port is open");

        static bool IsLoopback(ListenUrl url) => IPAddress.IsLoopback(url.EndPoint!.Address);
    }

    private static ServerOptions Read(Dictionary<string, string> flags, string? file) =>
        ServerSettings.Read(flags, file, new Dictionary<string, string>(), static _ => { });

    private static TheoryData<string> NamesOf(string folder, string pattern) =>
        [.. new DirectoryInfo(folder).GetFiles(pattern).Select(static file => file.Name)];

    // The values of a key at any depth of any document.
    private static IEnumerable<YamlNode> ValuesOf(string file, string key)
    {
        var yaml = new YamlStream();
        yaml.Load(new StringReader(File.ReadAllText(file)));
        return yaml.SelectMany(static document => document.AllNodes).OfType<YamlMappingNode>()
            .SelectMany(static mapping => mapping.Children).Where(entry => $"{entry.Key}" == key).Select(static entry => entry.Value);
    }

    [GeneratedRegex("(?<=secret-file(=|: ))/.*")]
    private static partial Regex SecretPath();

    private string WithOwnSecret(string text) => SecretPath().Replace(text, _ => SecretFile);
}
