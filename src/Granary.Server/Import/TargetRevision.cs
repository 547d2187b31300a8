using Granary.Client;
using Granary.Client.Connections;
using Granary.Protos.Admin;
using Granary.Server.Commands;
using Granary.Settings;
using Granary.Storage.Replicas.Records;
using Grpc.Core;

namespace Granary.Server.Import;

/// <summary>Raises the target's revision above the source's, so that the copied keys get revisions that no client has seen.</summary>
internal static class TargetRevision
{
    /// <summary>Returns the source's revision. A key of the target with a revision up to that one must be written again.</summary>
    /// <exception cref="SettingsException">The target cannot do that.</exception>
    public static async Task<long> Raise(
        RemoteServer source, RemoteServer target, LiveImportOptions options, CancellationToken cancellationToken)
    {
        var (ofSource, keys) = await KeyPages.Count(source, options.Keys, cancellationToken);
        if (keys == 0)
        {
            throw new SettingsException("--bump-revision cannot be undone, and the source has no key to copy: check --from and --prefix");
        }

        if (options.BumpRevision > (ulong)Math.Max(0, RevisionBumpRecord.MaxRevision - ofSource))
        {
            throw new SettingsException($"--bump-revision: the source's revision {ofSource} cannot be increased by {options.BumpRevision}");
        }

        try
        {
            var request = new RevisionBumpRequest { Revision = ofSource + (long)options.BumpRevision };
            var response = await target.Calls.Invoke(KeyspaceMethods.RevisionBump, request, cancellationToken);
            Console.Error.WriteLine($"granary: the target has revision {response.Header.Revision}, and the source {ofSource}");
            return ofSource;
        }
        catch (GranaryException exception) when (exception.StatusCode == StatusCode.Unimplemented)
        {
            throw new SettingsException($"--bump-revision: {target.Address} is etcd or an earlier Granary, which cannot do that");
        }
    }
}
