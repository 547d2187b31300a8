using Granary.Server.Commands;
using Granary.Server.Hosting;
using Granary.Storage.Stores.Rocks;

if (ProcessLimits.Shortage() is { } shortage)
{
    ProcessLimits.Say(shortage, args);
    return 1;
}

NativeHeap.Share();
ProcessUmask.Restrict();
if (CommandLine.Serves(args))
{
    SiloTypes.BeginLoading();
}

return await CommandLine.Run(args);
