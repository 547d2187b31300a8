using Granary.Backup.Targets;
using Granary.Server;
using Granary.Settings;
using Granary.Storage.Stores.Rocks;

if (ProcessLimits.Shortage() is { } shortage)
{
    ProcessLimits.Report(shortage, args);
    return 1;
}

NativeHeap.Share();
ProcessUmask.Restrict();
AwsHttpClients.IsProcessDefault = true;
return await CommandLine.Run(args);
