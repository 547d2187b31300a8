namespace Granary.Application.Tests.Web;

/// <summary>Paths start at the content root, and errors name the settings of the section <c>Granary</c>.</summary>
public sealed class SettingsTests : WebTest
{
    [Fact]
    public async Task Relative_paths_start_at_the_content_root()
    {
        var key = Path.GetFileName(new Authority(ContentRoot, "tokens").Issue("signer").KeyFile);

        var app = await Start(
            "Granary:BackupUrl=backups", "Granary:AuditLog=audit.log", $"Granary:AuthToken=jwt,priv-key={key},sign-method=ES256");
        await Cart(app, "a").Add();

        Assert.True(File.Exists(Path.Combine(ContentRoot, "audit.log")));
        await Eventually.Holds("it backs up", () => Task.FromResult(Directory.Exists($"{ContentRoot}/backups")), Generous, Cancellation);
    }

    [Theory]
    [InlineData("data", "it is a file")]
    [InlineData("data/notes.txt", "notes.txt in it")]
    [InlineData("data/member/snap/db", "`granary serve --data-dir NEW`")]
    public async Task An_error_about_the_directory_names_its_setting(string file, string words)
    {
        var path = Path.Combine(ContentRoot, file);
        Directory.CreateDirectory(Path.GetDirectoryName(path)!);
        await File.WriteAllTextAsync(path, "", Cancellation);

        var refused = await Assert.ThrowsAsync<OrleansConfigurationException>(() => Start("Granary:DataDir=data"));

        Assert.Contains(words, refused.Message, StringComparison.Ordinal);
        Assert.Contains("Granary:DataDir", refused.Message, StringComparison.Ordinal);
    }
}
