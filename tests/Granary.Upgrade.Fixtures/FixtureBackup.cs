namespace Granary.Upgrade.Fixtures;

/// <summary>The backup of a fixture, and its key if it is encrypted.</summary>
/// <param name="directory">The directory that the fixture's archive holds.</param>
public sealed class FixtureBackup(string directory)
{
    public string Url => $"file://{directory}/backup";

    public string KeyFile => Path.Combine(directory, "backup.key");

    /// <summary>Verifies the backup and restores its last revision, with the program under test.</summary>
    public async Task Restore(string dataDirectory, CancellationToken cancellationToken)
    {
        string[] source = File.Exists(KeyFile) ? [Url, "--key-file", KeyFile] : [Url];
        FixtureWriter.Require(await Tool.Granary(cancellationToken, ["backup", "verify", .. source]));
        FixtureWriter.Require(await Tool.Granary(cancellationToken, ["backup", "restore", .. source, "--data-dir", dataDirectory]));
    }
}
