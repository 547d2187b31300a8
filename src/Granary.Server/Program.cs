using Granary.Backup.Targets;
using Granary.Hosting;
using Granary.Server;
using Granary.Server.Commands;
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
