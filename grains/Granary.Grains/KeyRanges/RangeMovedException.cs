namespace Granary.Grains.KeyRanges;

/// <summary>A write does not belong to the ranges that were about to commit it. It changed nothing and is routed again, so no client sees this exception.</summary>
internal sealed class RangeMovedException() : Exception("The write's ranges have changed.");
