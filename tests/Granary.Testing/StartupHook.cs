using Granary.Testing;

/// <summary>
/// Crashes a process with an unhandled exception as soon as a file exists. It is loaded through DOTNET_STARTUP_HOOKS, which requires this
/// class name and no namespace.
/// </summary>
internal static class StartupHook
{
    public static void Initialize()
    {
        var file = Environment.GetEnvironmentVariable(Crash.FileVariable)!;
        new Thread(() =>
        {
            while (!File.Exists(file))
            {
                Thread.Sleep(10);
            }

            throw new InvalidOperationException(Crash.Message);
        }).Start();
    }
}
