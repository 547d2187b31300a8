namespace Granary.Api.Calls;

/// <summary>A stream's transport has noticed that the caller is gone. The call's token may not be canceled yet.</summary>
internal sealed class CallerDisconnectedException(Exception inner) : OperationCanceledException("The caller has disconnected.", inner);
