using Google.Protobuf;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Keys;
using Granary.Protos.Admin;
using Grpc.Core;

namespace Granary.Mvcc.Limits;

/// <summary>The errors of quotas, and of changes to limits.</summary>
internal static class LimitErrors
{
    public static readonly EtcdError NoSubject = Invalid("a limit needs a prefix or a user");
    public static readonly EtcdError PrefixTooLong = Invalid($"the prefix of a limit may have at most {LimitRules.MaxPrefixBytes} bytes");
    public static readonly EtcdError Negative = Invalid("the maximum of a limit must not be negative");
    public static readonly EtcdError NotARate = Invalid("the limit of a user needs a request rate, and cannot have a maximum of bytes or keys");
    public static readonly EtcdError NotAQuota = Invalid("the limit of a prefix needs a maximum of bytes or keys, and cannot have a request rate");
    public static readonly EtcdError Group = Invalid("a group cannot have a request rate: set one for each oidc:ISSUER:SUBJECT");
    public static readonly EtcdError TooMany = new(StatusCode.FailedPrecondition, $"granary: the maximum of {LimitRules.MaxLimits} limits is reached; remove some first");

    public static EtcdError NotFound(Limit subject) => new(
        StatusCode.NotFound,
        $"granary: {(subject.HasUser ? "user" : "prefix")} {KeyText.Quoted(subject.HasUser ? ByteString.CopyFromUtf8(subject.User) : subject.Prefix)} has no limit");

    // The usage is left out, because the caller may not be allowed to read the whole prefix.
    public static EtcdError Exceeded(Limit quota, long maximum, string unit) => new(
        StatusCode.ResourceExhausted,
        FormattableString.Invariant(
            $"granary: quota exceeded: prefix {KeyText.Quoted(quota.Prefix)} is limited to {maximum} {unit}; delete keys or raise the limit"));

    private static EtcdError Invalid(string text) => new(StatusCode.InvalidArgument, $"granary: {text}");
}
