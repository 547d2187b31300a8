using System.Text;

namespace Granary.Server.Commands;

/// <summary>Reads a password from the terminal without showing it, or as one line of redirected input.</summary>
internal static class PasswordPrompt
{
    private const char ControlC = '\x03';
    private const char ControlD = '\x04';
    private const char ControlU = '\x15';

    /// <summary>Returns null at the end of the input.</summary>
    /// <exception cref="OperationCanceledException">The user pressed Ctrl+C.</exception>
    public static string? Read(string prompt)
    {
        if (Console.IsInputRedirected)
        {
            return Console.ReadLine();
        }

        // A signal would only cancel the command's token, which does not end a read from the terminal.
        Console.TreatControlCAsInput = true;
        try
        {
            Console.Error.Write(prompt);
            return ReadHidden();
        }
        finally
        {
            Console.TreatControlCAsInput = false;
            Console.Error.WriteLine();
        }
    }

    private static string? ReadHidden()
    {
        var password = new StringBuilder();
        while (true)
        {
            switch (Console.ReadKey(intercept: true))
            {
                case { Key: ConsoleKey.Enter }:
                    return password.ToString();
                case { KeyChar: ControlC }:
                    throw new OperationCanceledException();
                case { KeyChar: ControlD }:
                    return null;
                case { KeyChar: ControlU }:
                    password.Clear();
                    break;
                case { Key: ConsoleKey.Backspace }:
                    password.Length -= password.Length > 1 && char.IsLowSurrogate(password[^1]) ? 2 : Math.Min(1, password.Length);
                    break;
                case { KeyChar: not '\0' and var letter }:
                    password.Append(letter);
                    break;
            }
        }
    }
}
