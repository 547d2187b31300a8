using Google.Protobuf;
using Granary.Backup;
using Granary.Backup.Format;
using Granary.Backup.Targets;
using Granary.Client;
using Granary.Protos.Admin;
using Granary.Server.Commands;
using Grpc.Core;

namespace Granary.Server.Stores;

/// <summary>Uses the settings in a named store's backup as the defaults of a store that is created from it.</summary>
internal static class SavedSettings
{
    /// <summary>Returns empty settings if the backup has none that can be used.</summary>
    public static StoreSettings Read(string url, ulong storeId, bool requiresEncryption, CancellationToken cancellationToken)
    {
        using var target = BackupUrl.Parse(url).Open();
        try
        {
            var saved = StoreSettingsObject.Read(target, storeId, cancellationToken);
            if (saved is null || !requiresEncryption)
            {
                return saved ?? new();
            }

            Reports.Warn(["the store's settings in the backup are not encrypted, so --require-encryption ignores them"]);
        }
        catch (InvalidProtocolBufferException)
        {
            Reports.Warn(["the store's settings in the backup are damaged, and are ignored"]);
        }

        return new();
    }

    /// <summary>Refuses the CAs of an encrypted backup: its settings are in the clear, and a CA can issue root's certificate.</summary>
    /// <exception cref="BackupException">The new store would trust the saved CAs.</exception>
    public static void RefuseAuthorities(StoreSettings saved, StoreSettings given)
    {
        if (given.Trust is null && saved.Trust is { Certificates.Count: > 0 })
        {
            throw new BackupException(
                "the store's CAs in the backup are not encrypted, so anyone could have written them: pass them with --trusted-ca-file");
        }
    }

    /// <summary>Returns a request that has passed a dry run. It has the saved port and replicas where the cluster accepts them.</summary>
    public static async Task<StoreCreateRequest> Complete(
        StoreCreateRequest request, StoreSettings saved, StoreSession session, CancellationToken cancellationToken)
    {
        await session.RequireKnown(saved, request.Name, cancellationToken);
        var candidates = (
            from keepsReplicas in (bool[])[true, false]
            from keepsPort in (bool[])[true, false]
            select Merge(request.Settings, saved, keepsReplicas, keepsPort)).Distinct().ToList();
        List<string> reasons = [];
        for (var i = 0; ; i++)
        {
            var completed = new StoreCreateRequest(request) { Settings = candidates[i], RefuseUsedPort = !request.Settings.HasPort };
            var check = new StoreCreateRequest(completed) { DryRun = true };
            try
            {
                await session.Call(admin => admin.CreateFromSnapshotAsync(check, Stream.Null, progress: null, cancellationToken));
                Reports.Warn(reasons.Distinct().Select(static reason => $"a default replaces a setting of the backup ({reason})"));
                return completed;
            }
            catch (GranaryException exception) when (
                i + 1 < candidates.Count && exception.StatusCode is StatusCode.FailedPrecondition or StatusCode.InvalidArgument)
            {
                reasons.Add(session.Explain(exception));
            }
        }
    }

    private static StoreSettings Merge(StoreSettings given, StoreSettings saved, bool keepsReplicas, bool keepsPort)
    {
        var merged = saved.Clone();
        if (!keepsReplicas)
        {
            merged.ClearReplicas();
        }

        if (!keepsPort)
        {
            merged.ClearPort();
        }

        // The new store may be a copy, which must not send its clients to the original store.
        merged.Advertise = null;

        // Protobuf's merge would combine two lists, and the two kinds of retention.
        merged.MergeFrom(given);
        merged.Clients = given.Clients ?? saved.Clients;
        merged.Trust = given.Trust ?? saved.Trust;
        merged.Retention = given.Retention ?? saved.Retention;
        return merged;
    }
}
