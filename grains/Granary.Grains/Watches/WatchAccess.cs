using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Evaluation;
using Granary.Protos;

namespace Granary.Grains.Watches;

/// <summary>Checks the permission to create a watcher. <see cref="WatchGrant"/> checks it from then on.</summary>
public static class WatchAccess
{
    /// <summary>The cancel reason for a rejected or revoked watcher: the error as Go's gRPC library formats it.</summary>
    public static string Reason(EtcdError error) => $"rpc error: code = {error.Code} desc = {error.Text}";

    internal static EtcdError? Check(AuthState auth, Caller caller, WatchCreateRequest request)
    {
        var keys = WatchHub.KeysOf(request);
        return Access.Of(auth, caller).Read(keys.Start, keys.End);
    }
}
