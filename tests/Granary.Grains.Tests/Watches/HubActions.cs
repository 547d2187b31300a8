using Google.Protobuf;
using Granary.Protos;

namespace Granary.Grains.Tests.Watches;

internal sealed record WriteAction(IMessage Request);

internal sealed record CompactAction(int Back);

internal sealed record ReclaimAction(int Steps);

internal sealed record ApplyDeferredAction(int Changes);

internal sealed record DeliverAction(int Count, int Skip);

// A start revision may be relative to the current one, so that past, present and future are all covered. 4 means "now".
internal sealed record CreateAction(int Stream, WatchCreateRequest Request, bool IsRelative = false);

internal sealed record CancelAction(int Stream, int Id);

internal sealed record TakeAction(int Stream, int Count);

internal sealed record BeginPassAction;

internal sealed record ReadPassAction;

internal sealed record EndPassAction;

internal sealed record FailPassAction;

internal sealed record SkipAction(int Count);

internal sealed record FeedOverflowAction;

internal sealed record ProgressAction(int Stream, bool Asked);
