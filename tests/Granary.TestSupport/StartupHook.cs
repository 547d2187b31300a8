using Granary.TestSupport;

/// <summary>
/// Runs in a server before its own code, for <see cref="Crash"/> or <see cref="NextRelease"/>. It is loaded through DOTNET_STARTUP_HOOKS, which requires this
/// class name and no namespace.
/// </summary>
internal static class StartupHook
{
    public static void Initialize()
    {
        if (Environment.GetEnvironmentVariable(Crash.FileVariable) is not { } file)
        {
            NextRelease.Emulate();
            return;
        }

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
