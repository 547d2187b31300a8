using System.Text;
using Granary.Files;
using Granary.Log.Segments;
using Granary.Settings;

namespace Granary.Orleans.Server.Deployments;

/// <summary>The folder <c>.granary</c> under the content root, with a data directory for each instance without a <c>DataDir</c>.</summary>
/// <remarks>
/// A directory has its instance's name. So that a first <c>Name</c> does not hide the data, that name keeps the directory of the unnamed
/// instance, and a file records it. Nothing is moved, because the unnamed instance may be another one that is only stopped.
/// </remarks>
internal sealed class DefaultDirectory(string contentRoot)
{
    private const string Unnamed = "default";

    public string Path { get; } = System.IO.Path.Combine(contentRoot, ".granary");

    private string NameFile => Of($"{Unnamed}.name");

    /// <summary>Whether a server has used a directory.</summary>
    public static bool HasStore(string directory) => Directory.Exists(System.IO.Path.Combine(directory, "store"));

    /// <summary>Returns the data directories that have a store.</summary>
    public List<string> Stores() => Directory.Exists(Path) ? [.. Directory.GetDirectories(Path).Where(HasStore).Order()] : [];

    /// <summary>Returns the data directory of an instance.</summary>
    /// <param name="name">Its configured name, if any.</param>
    /// <param name="mayKeepUnnamed">False for an instance that gets its data from an existing cluster.</param>
    public string Choose(string? name, bool mayKeepUnnamed)
    {
        if (name is null || Directory.Exists(Of(name)))
        {
            return Of(name ?? Unnamed);
        }

        var keepsUnnamed = File.Exists(NameFile) ? File.ReadAllText(NameFile).Trim() == name : mayKeepUnnamed && TryClaimUnnamed(name);
        return Of(keepsUnnamed ? Unnamed : name);
    }

    /// <summary>The folder is in the project.</summary>
    public void HideFromGit() => GitIgnore.AddTo(Path);

    private string Of(string name) => System.IO.Path.Combine(Path, name);

    // With other directories, or while the unnamed instance runs, the content root has several instances, and the name is a new one's.
    private bool TryClaimUnnamed(string name)
    {
        if (Stores() is not [var only] || only != Of(Unnamed))
        {
            return false;
        }

        try
        {
            using var unused = DirectoryLock.Take(only);
            if (File.Exists(NameFile))
            {
                return false;
            }

            DurableFiles.Replace(NameFile, Encoding.UTF8.GetBytes(name + "\n"));
            return true;
        }
        catch (LogInUseException)
        {
            return false;
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            throw new OrleansConfigurationException(
                $"Granary cannot start: {NameFile} cannot be written: {SystemErrors.OfFile(exception, NameFile)}. " +
                $"To keep the existing data without that file, set Granary:DataDir to {only}.");
        }
    }
}
