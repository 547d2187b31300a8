using System.Security.Cryptography;
using System.Text;
using Granary.Log.Segments;

namespace Granary.Orleans.Server.Deployments;

/// <summary>The data directories that instances of this content root have used: the default ones, and the recorded ones.</summary>
/// <remarks>A record is a file in the default directories' folder. A content root that is read-only or replaced has none.</remarks>
/// <param name="defaults">That folder.</param>
/// <param name="name">This instance's name.</param>
/// <param name="members">The names of its cluster. The others may share the content root, and their directories do not count.</param>
internal sealed class UsedDirectories(DefaultDirectory defaults, string name, IReadOnlyList<string> members)
{
    private const string Extension = ".used";

    private IEnumerable<string> Others => members.Except([name]);

    /// <summary>Whether a configured directory has had a store.</summary>
    public bool Contains(string directory) => File.Exists(FileOf(directory));

    /// <summary>Returns those that still have a store, and that no running instance uses.</summary>
    /// <param name="configured">Further directories to check.</param>
    public List<string> WithStores(params IEnumerable<string> configured)
    {
        var recorded = Records().Where(record => !Others.Contains(record.Name)).Select(static record => record.Directory);
        var unrecorded = defaults.Stores().Except(Others.Select(other => defaults.Choose(other, mayKeepUnnamed: false)));
        return [.. recorded.Union(unrecorded).Union(configured).Where(DefaultDirectory.HasStore).Where(IsUnlocked).Order()];
    }

    /// <summary>Returns a text that changes whenever this instance has started with a new store.</summary>
    public string Generation() =>
        string.Join(' ', Records().Where(record => !Others.Contains(record.Name)).Select(static record => record.Id).Order());

    /// <summary>Records a directory, if the content root can be written. A default one needs no record.</summary>
    public void Record(string directory, bool isDefault, bool isNew)
    {
        try
        {
            if (!isDefault && (isNew || !Contains(directory)))
            {
                Directory.CreateDirectory(defaults.Path);
                File.WriteAllLines(FileOf(directory), [directory, name, $"{Guid.NewGuid():N}"]);
            }

            defaults.HideFromGit();
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            // The store works without it.
        }
    }

    private static bool IsUnlocked(string directory)
    {
        try
        {
            using var unused = DirectoryLock.Take(directory);
            return true;
        }
        catch (Exception exception) when (exception is LogInUseException or IOException or UnauthorizedAccessException)
        {
            return exception is not LogInUseException;
        }
    }

    private IEnumerable<(string Directory, string Name, string Id)> Records()
    {
        foreach (var file in Directory.Exists(defaults.Path) ? Directory.GetFiles(defaults.Path, "*" + Extension) : [])
        {
            if (File.ReadAllLines(file) is [var directory, var instance, var id])
            {
                yield return (directory, instance, id);
            }
        }
    }

    private string FileOf(string directory) =>
        Path.Combine(defaults.Path, Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(directory)), 0, 8) + Extension);
}
