using System.Text;

namespace Granary.TestHost;

/// <summary>Passes a console stream to the invocation in whose execution context it is written.</summary>
internal sealed class InvocationWriter(char stream, TextWriter fallback) : TextWriter
{
    public override Encoding Encoding => Encoding.UTF8;

    public override void Write(char value) => Write(value.ToString());

    public override void Write(char[] buffer, int index, int count) => Write(new string(buffer, index, count));

    public override void Write(string? value)
    {
        if (Invocation.Current?.TrySend(stream, value ?? "") != true)
        {
            fallback.Write(value);
        }
    }
}
