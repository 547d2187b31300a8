namespace Granary.Server.Import;

/// <summary>
/// A lease of the source has expired too early in the target, and its keys were deleted. Only a comparison can find them.
/// </summary>
internal sealed class LeaseExpiredException : Exception;
