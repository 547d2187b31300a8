using Granary.Backup.Targets;
using Granary.Platform;
using Granary.Server;
using Granary.Settings;
using Microsoft.Extensions.Hosting.WindowsServices;

if (ProcessLimits.Check() is { } shortage)
{
    ProcessLimits.Report(shortage, args);
    return 1;
}

NativeHeap.Share();
PrivateFiles.MakeDefault();
SystemConsole.UseUnicode();
AwsHttpClients.IsProcessDefault = true;
return await Run(args);

// A separate method, so that its libraries are loaded only after the limits have been checked.
static Task<int> Run(string[] args) =>
    WindowsServiceHelpers.IsWindowsService() ? Task.FromResult(WindowsService.Run(args)) : CommandLine.Run(args);
