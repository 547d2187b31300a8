using System.CommandLine;
using Granary.Benchmarks;
using Granary.Benchmarks.Applications;
using Granary.Benchmarks.Streams;

if (args is ["serve", .. var flags])
{
    return await EmbeddedServer.Serve(flags);
}

if (args is ["instance", .. var settings])
{
    return await CounterApplication.Run(settings);
}

// After Ctrl-C, the default of two seconds is too short to stop the servers and delete a large store.
var invocation = new InvocationConfiguration { ProcessTerminationTimeout = TimeSpan.FromMinutes(1) };
return await BenchCommand.Create().Parse(args).InvokeAsync(invocation);
