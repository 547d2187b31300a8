using Google.Protobuf;
using Granary.Mvcc.Auth;
using Granary.Protos;
using Granary.Storage.Replicas.Records;
using Granary.Storage.Stores;

namespace Granary.Storage.Copies;

/// <summary>The first state of a store that never admits anonymous clients.</summary>
public static class ProtectedStore
{
    // As after adding the user, granting the role and enabling authentication.
    private const ulong AuthRevision = 3;

    /// <summary>Gives an empty store the user root, and enables authentication.</summary>
    public static void Fill(IStore store, ByteString passwordHash)
    {
        var root = new User { Name = ByteString.CopyFromUtf8(AuthState.Root), Password = passwordHash, Roles = { AuthState.Root } };
        using var filler = new StoreFiller(store);
        filler.AddAuth(AuthRecords.User, root.Name.Span, root.ToByteArray());
        filler.Complete(isAuthEnabled: true, AuthRevision, ReplicaState.Initial);
    }
}
