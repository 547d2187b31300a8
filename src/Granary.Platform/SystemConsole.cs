using System.Text;

namespace Granary.Platform;

/// <summary>Standard output and standard error.</summary>
public static class SystemConsole
{
    /// <summary>
    /// Makes Windows print every character, instead of those of its code page. A pipe or a file receives the same bytes as on Unix.
    /// </summary>
    public static void UseUnicode()
    {
        if (!OperatingSystem.IsWindows())
        {
            return;
        }

        // Any other encoding would change the console's code page, also for the programs that run after this one.
        Console.OutputEncoding = Encoding.Unicode;
        if (Console.IsOutputRedirected)
        {
            Console.SetOut(Utf8Writer(Console.OpenStandardOutput()));
        }

        if (Console.IsErrorRedirected)
        {
            Console.SetError(Utf8Writer(Console.OpenStandardError()));
        }
    }

    /// <summary>Opens standard error for UTF-8. After <see cref="UseUnicode"/>, the stream of a Windows console expects UTF-16.</summary>
    public static Stream OpenError() =>
        OperatingSystem.IsWindows() && !Console.IsErrorRedirected && Console.OutputEncoding.CodePage == Encoding.Unicode.CodePage
            ? Encoding.CreateTranscodingStream(Console.OpenStandardError(), Encoding.Unicode, Encoding.UTF8)
            : Console.OpenStandardError();

    /// <summary>Writes UTF-8 to standard error, even without a file descriptor to load <see cref="Console"/> or free memory.</summary>
    public static unsafe void WriteError(ReadOnlySpan<byte> bytes)
    {
        if (OperatingSystem.IsWindows())
        {
            WriteToConsole(bytes);
            return;
        }

        fixed (byte* start = bytes)
        {
            _ = Libc.Write(Libc.StandardError, start, bytes.Length);
        }
    }

    /// <summary>Discards what the runtime writes to standard error from now on. On Windows it is still printed.</summary>
    public static void DiscardRuntimeErrors()
    {
        if (!OperatingSystem.IsWindows())
        {
            using var nowhere = File.OpenHandle("/dev/null", FileMode.Open, FileAccess.Write);
            _ = Libc.Duplicate(nowhere, Libc.StandardError);
        }
    }

    // A separate method, because compiling it loads the library.
    private static void WriteToConsole(ReadOnlySpan<byte> bytes)
    {
        Span<char> text = stackalloc char[bytes.Length];
        Console.Error.Write(text[..Encoding.UTF8.GetChars(bytes, text)]);
    }

    private static StreamWriter Utf8Writer(Stream stream) =>
        new(stream, new UTF8Encoding(encoderShouldEmitUTF8Identifier: false)) { AutoFlush = true, NewLine = "\n" };
}
