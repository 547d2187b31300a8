using Granary.TestSupport;
using Xunit.MicrosoftTestingPlatform;

namespace Granary.Streams.Tests.Processes;

/// <summary>
/// Runs the tests. With <c>serve</c>, it is an application with this assembly's grains, which a test can kill. With <c>fixture</c>, it
/// writes a <see cref="SubscriptionsFixture"/>.
/// </summary>
internal static class EntryPoint
{
    public static string Program => Path.Combine(AppContext.BaseDirectory, typeof(EntryPoint).Assembly.GetName().Name!);

    public static Task<int> Main(string[] args) => args switch
    {
        ["serve", .. var flags] => FlaggedApplication.Serve(flags, static silo => silo.AddGranaryDurableSubscriptions(
            static options => options.CheckpointInterval = TimeSpan.FromMilliseconds(200))),
        ["fixture", var commit, var program] => SubscriptionsFixture.Write(commit, program),
        _ => TestPlatformTestFramework.RunAsync(args, SelfRegisteredExtensions.AddSelfRegisteredExtensions),
    };
}
