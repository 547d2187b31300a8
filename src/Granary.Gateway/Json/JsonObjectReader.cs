using System.Buffers;
using System.IO.Pipelines;
using System.Text;
using System.Text.Json;

namespace Granary.Gateway.Json;

/// <summary>Splits a request body into consecutive JSON objects, and returns each as soon as it is complete.</summary>
/// <remarks>
/// <see cref="Utf8JsonReader"/> validates the syntax. It cannot resume inside a token, so running it on every chunk would take quadratic time for a long
/// string that arrives in small chunks. The end of an object is therefore found by counting braces. An incomplete object is validated only while it is
/// short and each time its length has doubled, so that a syntax error is also reported on a stream that stays open.
/// </remarks>
/// <param name="body">The request body.</param>
/// <param name="maxBytes">The maximum size of one object.</param>
internal sealed class JsonObjectReader(PipeReader body, int maxBytes)
{
    private const int ShortBytes = 1024;

    // JsonMessageReader limits the depth.
    private static readonly JsonReaderOptions AnyDepth = new() { MaxDepth = int.MaxValue };

    /// <summary>Returns the next object, or null at the end of the body.</summary>
    /// <exception cref="MalformedJsonException">The next value is not a valid object, or the body ends inside it.</exception>
    /// <exception cref="MessageTooLargeException">The object exceeds the maximum size.</exception>
    public async ValueTask<byte[]?> Next(CancellationToken cancellationToken)
    {
        var braces = default(BraceCounter);
        long counted = 0;
        long validated = 0;
        while (true)
        {
            var read = await body.ReadAsync(cancellationToken);
            var buffer = counted == 0 ? SkipWhiteSpace(read.Buffer) : read.Buffer;
            var (consumed, examined) = (buffer.End, buffer.End);
            try
            {
                if (braces.FindEnd(buffer.Slice(counted)) is { } end)
                {
                    var complete = buffer.Slice(0, counted + end);
                    Validate(complete, isFinal: true);
                    consumed = examined = complete.End;
                    return complete.ToArray();
                }

                counted = buffer.Length;
                if (counted > 0 && (counted <= ShortBytes || counted >= 2 * validated || counted > maxBytes || read.IsCompleted))
                {
                    // Only the end of the body can complete a number.
                    Validate(buffer, isFinal: read.IsCompleted && char.IsAsciiDigit((char)new SequenceReader<byte>(buffer).UnreadSpan[0]));
                    validated = counted;
                }

                if (counted > maxBytes)
                {
                    throw new MessageTooLargeException(counted);
                }

                if (read.IsCompleted)
                {
                    return counted == 0 ? null : throw new MalformedJsonException("unexpected EOF");
                }

                consumed = buffer.Start;
            }
            finally
            {
                body.AdvanceTo(consumed, examined);
            }
        }
    }

    private static void Validate(in ReadOnlySequence<byte> json, bool isFinal)
    {
        var reader = new Utf8JsonReader(json, isFinal, new JsonReaderState(AnyDepth));
        try
        {
            if (reader.Read() && reader.TokenType != JsonTokenType.StartObject)
            {
                throw new MalformedJsonException($"proto: syntax error (line 1:1): unexpected token {Encoding.UTF8.GetString(json.Slice(0, reader.BytesConsumed))}");
            }

            while (reader.Read())
            {
            }
        }
        catch (JsonException exception)
        {
            throw new MalformedJsonException($"invalid character in JSON at line {exception.LineNumber + 1}, byte {exception.BytePositionInLine + 1}");
        }
    }

    private static ReadOnlySequence<byte> SkipWhiteSpace(ReadOnlySequence<byte> buffer)
    {
        var reader = new SequenceReader<byte>(buffer);
        reader.AdvancePastAny(" \t\r\n"u8);
        return reader.UnreadSequence;
    }

    private struct BraceCounter
    {
        private int _depth;
        private bool _isInString;
        private bool _isEscaped;

        /// <summary>Continues with a chunk, and returns the length up to the brace that closes the object, or null if the chunk does not have it.</summary>
        public long? FindEnd(in ReadOnlySequence<byte> chunk)
        {
            long length = 0;
            foreach (var segment in chunk)
            {
                foreach (var next in segment.Span)
                {
                    length++;
                    if (_isInString)
                    {
                        (_isInString, _isEscaped) = (_isEscaped || next != '"', !_isEscaped && next == '\\');
                    }
                    else if (next == '"')
                    {
                        _isInString = true;
                    }
                    else if (next == '{')
                    {
                        _depth++;
                    }
                    else if (next == '}' && --_depth == 0)
                    {
                        return length;
                    }
                }
            }

            return null;
        }
    }
}
