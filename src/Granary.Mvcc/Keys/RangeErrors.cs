using Google.Protobuf;
using Granary.Mvcc.Errors;
using Grpc.Core;

namespace Granary.Mvcc.Keys;

/// <summary>The errors of splits and merges.</summary>
internal static class RangeErrors
{
    public static readonly EtcdError KeyTooLong = new(
        StatusCode.InvalidArgument, $"granary: the key of a split may have at most {RangeMap.MaxKeyBytes} bytes; split at a prefix of it");

    public static readonly EtcdError TooMany = new(
        StatusCode.FailedPrecondition, $"granary: the keyspace already has the maximum of {RangeMap.MaxRanges} ranges; merge some first");

    public static EtcdError NoBoundary(ByteString key) => new(
        StatusCode.FailedPrecondition, $"granary: no range starts at {KeyText.Quoted(key)}; list the ranges to see their first keys");
}
