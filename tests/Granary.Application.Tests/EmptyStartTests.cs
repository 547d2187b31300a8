using Granary.Orleans.Server.Deployments;
using Granary.Platform;

namespace Granary.Application.Tests;

/// <summary>The verdict on an empty start, and the recognition of directories that do not last.</summary>
public sealed class EmptyStartTests
{
    private const string Host = "22 1 254:0 / / rw - ext4 /dev/vda rw";
    private const string Container = "22 1 0:50 / / rw,relatime master:1 - overlay overlay rw";
    private const string Rootless = "22 1 0:50 / / rw - fuse.fuse-overlayfs fuse-overlayfs rw";
    private const string Subvolume = "22 1 0:31 /var/lib/docker/btrfs/subvolumes/4f2 / rw - btrfs /dev/vda rw";
    private const string Memory = "32 22 0:60 / /tmp rw - tmpfs tmpfs rw";
    private const string Volume = "30 22 254:16 /volumes/a /my\\040data rw shared:2 master:1 - ext4 /dev/vdb rw";
    private const string VolumeInProgram = "30 22 254:16 /volumes/a /app/.granary rw - ext4 /dev/vdb rw";
    private const string EmptyDir = "31 22 254:0 /pods/1/volumes/kubernetes.io~empty-dir/data /scratch rw - ext4 /dev/vda rw";

    private static readonly DateOnly Today = new(2030, 1, 15);
    private static readonly EmptyStart Harmless = new("The store");

    // Each with the remedy that its refusal names.
    private static readonly Dictionary<string, (EmptyStart Evidence, string Remedy)> Accidents = new()
    {
        ["backup"] = (Harmless with { Backup = new("s3://a", "1") }, "Granary:RestoreTo"),
        ["later backup"] = (Harmless with { Backup = new("s3://a", "1 2") }, "Granary:RestoreTo"),
        ["unlisted backup"] = (Harmless with { Backup = new("s3://a", Error: "(denied)") }, "correct Granary:BackupUrl"),
        ["emptied"] = (Harmless with { IsEmptied = true, Generation = "1" }, "mount the volume"),
        ["emptied again"] = (Harmless with { IsEmptied = true, Generation = "2" }, "mount the volume"),
        ["directory"] = (Harmless with { UnusedDirectories = ["/a"] }, "store in /a: to keep its state, set Granary:DataDir"),
        ["directories"] = (Harmless with { UnusedDirectories = ["/a", "/b"] }, "/a and /b"),
        ["service"] = (Harmless with { OtherServices = ["shop"] }, "set Orleans:ServiceId"),
        ["directory and backup"] = (Harmless with { UnusedDirectories = ["/a"], Backup = new("s3://a", "1") }, "Granary:RestoreTo"),
    };

    public static TheoryData<string> Names => [.. Accidents.Keys];

    [Fact]
    public void A_start_without_findings_needs_no_confirmation() =>
        Assert.Null((Harmless with { Generation = "1" }).Refusal([], Today));

    [Theory]
    [MemberData(nameof(Names))]
    public void A_code_confirms_only_its_own_findings_and_only_until_the_next_day(string name)
    {
        var (evidence, remedy) = Accidents[name];
        var refusal = evidence.Refusal(["true"], Today)!;
        var code = refusal.Split(' ')[^1].TrimEnd('.');

        Assert.Contains(remedy, refusal, StringComparison.Ordinal);
        Assert.Null(evidence.Refusal(["other", code.ToUpperInvariant()], Today));
        Assert.Null((evidence with { Subject = "The store of another instance" }).Refusal([code], Today.AddDays(1)));
        Assert.NotNull(evidence.Refusal([code], Today.AddDays(2)));
        Assert.All(Accidents.Where(other => other.Key != name), other => Assert.NotNull(other.Value.Evidence.Refusal([code], Today)));
    }

    [Fact]
    public void Nothing_confirms_a_directory_that_does_not_last()
    {
        var evidence = Accidents["backup"].Evidence;
        var code = evidence.Refusal([], Today)!.Split(' ')[^1].TrimEnd('.');

        var refusal = (evidence with { ShortLived = "it is temporary" }).Refusal([code], Today);

        Assert.Contains("because it is temporary. Set Granary:DataDir", refusal, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("/srv/shop/.granary/default", true, "application's folder /srv/shop", Host)]
    [InlineData("/app/data", false, "application's folder /app", Host)]
    [InlineData("/app-data", false, null, Host)]
    [InlineData("/srv/shop/data", false, null, Host)]
    [InlineData("/srv/shop/data", false, "container", Container, Volume)]
    [InlineData("/srv/shop/data", false, "container", Rootless)]
    [InlineData("/srv/shop/data", false, "container", Subvolume)]
    [InlineData("/tmp/shop", false, "container", Container, Memory)]
    [InlineData("/my data/shop", false, null, Container, Volume)]
    [InlineData("/my database", false, "container", Container, Volume)]
    [InlineData("/app/.granary/default", true, null, Container, VolumeInProgram)]
    [InlineData("/scratch/shop", false, "emptyDir", Container, EmptyDir)]
    [InlineData("/app/data", false, "application's folder /app")]
    [Needs(Need.Linux)]
    public void A_directory_lasts_unless_a_deployment_replaces_it(string directory, bool isDefault, string? reason, params string[] mounts)
    {
        var lifetime = new DirectoryLifetime(IsFromSource: false, "/app", [.. mounts.Select(SystemMount.Parse)]);

        var found = lifetime.WhyShort(directory, isDefault);

        Assert.Equal(reason is null, found is null);
        Assert.Contains(reason ?? "", found ?? "", StringComparison.Ordinal);
        Assert.Null((lifetime with { IsFromSource = true }).WhyShort(directory, isDefault));
    }

    [Fact]
    [Needs(Need.Linux)]
    public void Of_a_platforms_container_only_a_volume_lasts()
    {
        var lifetime = new DirectoryLifetime(IsFromSource: false, "/app", [SystemMount.Parse(Host), SystemMount.Parse(Volume)])
        {
            HasContainerVariable = true,
        };

        Assert.NotNull(lifetime.WhyShort("/srv/shop", isDefault: false));
        Assert.Null(lifetime.WhyShort("/my data/shop", isDefault: false));
    }

    [Theory]
    [InlineData("bin/Debug/net11.0", true)]
    [InlineData("bin/x64/Release/net11.0/linux-x64", true)]
    [InlineData("artifacts/bin/Shop/debug", true)]
    [InlineData("", false)]
    [InlineData("out", false)]
    [InlineData("bin", false)]
    [InlineData("bin/publish", false)]
    [InlineData("bin/Release/net11.0/publish", false)]
    [InlineData("bin/Release/net11.0/linux-x64/publish", false)]
    public void Beside_a_project_only_its_build_runs_from_source(string folder, bool expected)
    {
        var root = Directory.CreateTempSubdirectory("granary-project-");
        File.WriteAllText(Path.Combine(root.FullName, "Shop.csproj"), "");

        Assert.Equal(expected, DirectoryLifetime.IsBuildOutput(Path.Combine(root.FullName, folder), root.FullName));
        root.Delete(recursive: true);
    }

    [Fact]
    [Needs(Need.Linux)]
    public void A_link_may_lead_out_of_the_folder_of_the_program()
    {
        var root = Directory.CreateTempSubdirectory("granary-link-");
        var program = root.CreateSubdirectory("release").FullName;
        Directory.CreateSymbolicLink(Path.Combine(program, "shared"), root.CreateSubdirectory("shared").FullName);
        var lifetime = new DirectoryLifetime(IsFromSource: false, program, [SystemMount.Parse(Host)]);

        Assert.Null(lifetime.WhyShort(Path.Combine(program, "shared", "data"), isDefault: false));
        Assert.NotNull(lifetime.WhyShort(Path.Combine(program, "own", "data"), isDefault: false));
        root.Delete(recursive: true);
    }
}
