using Granary.Grains.Leases;
using Granary.Mvcc.Errors;
using Granary.TestSupport;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Granary.Server.Tests;

/// <summary>What Orleans logs about a grain call that a leader change has overtaken.</summary>
public sealed class GrainCallLogTests
{
    [Fact]
    public async Task A_call_to_a_grain_of_another_term_fails_without_an_error_in_the_log()
    {
        await using var server = await InProcessServer.Start(TestContext.Current.CancellationToken);
        using var errors = new RecordedLog();
        server.Services.GetRequiredService<ILoggerFactory>().AddProvider(errors);
        var grain = server.Services.GetRequiredService<IGrainFactory>().GetGrain<ILeaseGrain>(LeaseGrainKey.Of(term: 99, slot: 0));

        var failure = await Assert.ThrowsAsync<EtcdException>(() => grain.Start().AsTask());

        Assert.Equal(EtcdError.LeaderChanged, failure.Error);
        Assert.Empty(errors.Messages);
    }
}
