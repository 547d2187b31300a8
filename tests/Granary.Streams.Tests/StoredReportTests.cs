using Google.Protobuf;
using Google.Protobuf.Collections;
using Granary.Protos.Admin;
using Granary.Streams.Reading;
using Granary.TestSupport;
using Grpc.Core;

namespace Granary.Streams.Tests;

/// <summary>An operator sees the failing subscribers of an application whose store is separate, and gets them past the cause.</summary>
public sealed class StoredReportTests() : SiloTest(Product.Granary)
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("tests")]
    [InlineData("another service")]
    public async Task The_store_lists_a_failing_subscriber_until_its_revision_is_skipped(string firstService)
    {
        Store.Put([.. ByteString.CopyFromUtf8(firstService)], ReservedKeys.Default.Service);
        Store.Put([0xff], "orleans/t", ReservedKeys.Default.Reports + "garbage");
        await Start();
        var recorder = ScriptOf("a").Recorder;
        recorder.Before = static commit =>
            commit!.Events[0].Kv.Key.ToStringUtf8() == "teams/a/poison" ? throw new FormatException("poison") : Task.CompletedTask;
        var poison = Store.Put("teams/a/poison");
        Store.Put("teams/a/1", "teams/healthy/1");

        await Recorder.Until("the failure is listed", () => List("").Any(static one => one.Failures > 1));
        var failing = Assert.Single(List("scripted/"));
        Assert.Equal((poison, "FormatException: poison"), (failing.Revision, failing.LastError));
        Assert.Empty(List("other/"));
        Assert.Throws<RpcException>(() => Skip(failing.Subscriber, poison + 1));

        Skip(failing.Subscriber, poison);

        await recorder.Receives("teams/a/1");
        await Recorder.Until("the report is gone", () => List("").Count == 0);
    }

    [Fact]
    public async Task A_skip_is_refused_while_the_handler_hangs()
    {
        await Start(configure: static options => options.ResponseTimeout = TimeSpan.FromMilliseconds(200));
        var recorder = ScriptOf("a").Recorder;
        var released = new TaskCompletionSource();
        recorder.Before = _ => released.Task;
        var revision = Store.Put("teams/a/1");
        await Recorder.Until("the timeout is listed", () => List("").Any(static one => one.Unresponsive && one.Failures > 1));

        var refusal = Assert.Throws<RpcException>(() => Skip(Assert.Single(List("scripted/a")).Subscriber, revision));

        Assert.Contains("make its handler return or throw", refusal.Status.Detail, StringComparison.Ordinal);
        released.SetResult();
        await recorder.Receives("teams/a/1");
    }

    private RepeatedField<SubscriptionStatus> List(string prefix) => Remote.Streams
        .SubscriptionList(new() { SubscriberPrefix = ByteString.CopyFromUtf8(prefix) }, cancellationToken: Cancellation).Subscriptions;

    private void Skip(ByteString subscriber, long revision) =>
        Remote.Streams.SubscriptionSkip(new() { Subscriber = subscriber, Revision = revision }, cancellationToken: Cancellation);
}
