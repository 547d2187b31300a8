using Grpc.Core;

namespace Granary.Client;

/// <summary>The requested revision is compacted: its state and the changes since then are no longer available.</summary>
public class CompactedException : GranaryException
{
    internal const string Text = "etcdserver: mvcc: required revision has been compacted";

    /// <summary>Creates the exception.</summary>
    /// <param name="compactRevision">The oldest revision that is still available; 0 if the server did not report it.</param>
    /// <param name="innerException">The cause.</param>
    public CompactedException(long compactRevision, Exception? innerException = null)
        : base(Text, StatusCode.OutOfRange, mayHaveHappened: false, innerException) => SetNumber(nameof(CompactRevision), compactRevision);

    private protected CompactedException(string message)
        : base(message, StatusCode.OutOfRange, mayHaveHappened: false)
    {
    }

    /// <summary>The oldest revision that is still available; 0 if the server did not report it. Read the state again, and watch from the next revision.</summary>
    public long CompactRevision => GetNumber(nameof(CompactRevision));
}
