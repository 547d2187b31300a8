using System.Runtime.CompilerServices;
using System.Text;

namespace Granary.Nemesis.Tests.Histories;

/// <summary>
/// The message of a violation. It is formatted only if the check fails, because a history has millions of calls that pass.
/// </summary>
[InterpolatedStringHandler]
internal readonly ref struct Violation
{
    private readonly StringBuilder? _words;

    /// <param name="literalLength">The length of the literal text.</param>
    /// <param name="formattedCount">The number of interpolated values.</param>
    /// <param name="holds">Whether the guarantee holds.</param>
    /// <param name="isWanted">Whether the message should be formatted.</param>
    public Violation(int literalLength, int formattedCount, bool holds, out bool isWanted)
    {
        isWanted = !holds;
        _words = isWanted ? new StringBuilder(literalLength + (formattedCount * 16)) : null;
    }

    public void AppendLiteral(string text) => _words!.Append(text);

    public void AppendFormatted<T>(T value) => _words!.Append(value);

    public override string ToString() => _words?.ToString() ?? "";
}
