using System.Net.Sockets;
using System.Runtime.InteropServices;
using Microsoft.AspNetCore.Connections;

namespace Granary.Settings;

/// <summary>Describes errors of files and sockets for operators, in words that continue a sentence about the path or the address.</summary>
internal static class SystemErrors
{
    public static string OfFile(Exception exception, string path) => exception switch
    {
        FileNotFoundException or DirectoryNotFoundException => path.StartsWith('~') ? "it does not exist (~ is not expanded: write the full path)" : "it does not exist",
        UnauthorizedAccessException when Directory.Exists(path) && CanList(path) => "it is a directory, or this user may not write to it",
        UnauthorizedAccessException => $"permission denied for the user {Environment.UserName}",
        PathTooLongException => "the path is too long",

        // On Unix, HResult is the errno.
        IOException { HResult: > 0 } => Marshal.GetPInvokeErrorMessage(exception.HResult),
        _ => exception.Message,
    };

    /// <summary>Describes any exception. .NET's file errors carry their path only in their message, in quotes.</summary>
    public static string Describe(Exception exception) =>
        exception is FileNotFoundException or DirectoryNotFoundException or UnauthorizedAccessException or IOException { HResult: > 0 }
        && exception.Message.Split('\'') is [_, .. var quoted, _] && string.Join('\'', quoted) is { Length: > 0 } path
            ? $"{path} cannot be used: {OfFile(exception, path)}"
            : exception.Message;

    public static string OfListener(Exception exception) => exception.GetBaseException() switch
    {
        AddressInUseException or SocketException { SocketErrorCode: SocketError.AddressAlreadyInUse } => "address already in use: stop the other process, or choose another port",
        SocketException { SocketErrorCode: SocketError.AddressNotAvailable } => "this machine has no such address, or the directory of the socket does not exist",
        SocketException { SocketErrorCode: SocketError.AccessDenied } => "permission denied: a port below 1024 needs a privilege, and a socket file needs a writable directory",
        var other => other.Message,
    };

    private static bool CanList(string directory)
    {
        try
        {
            using var entries = Directory.EnumerateFileSystemEntries(directory).GetEnumerator();
            return true;
        }
        catch (UnauthorizedAccessException)
        {
            return false;
        }
    }
}
