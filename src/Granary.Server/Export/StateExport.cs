using System.Buffers;
using System.Text.Json;
using Granary.Mvcc.Keys;
using Granary.Server.Commands;

namespace Granary.Server.Export;

/// <summary>Writes states as JSON Lines: all those of one point, or those that differ between two.</summary>
/// <param name="later">The states of the point, or of the later one.</param>
/// <param name="earlier">Those of the earlier one; null for all states.</param>
/// <param name="output">The target.</param>
internal sealed class StateExport(StateReader later, StateReader? earlier, Stream output) : IDisposable
{
    private const int BufferBytes = 64 << 10;

    private readonly ArrayBufferWriter<byte> _lines = new(2 * BufferBytes);

    private Utf8JsonWriter Json => field ??= new(_lines, StateReader.Output);

    public long Lines { get; private set; }

    /// <summary>How many values are written as Base64.</summary>
    public long Opaque { get; private set; }

    /// <summary>How many values have null in place of an object inside itself.</summary>
    public long Cyclic { get; private set; }

    public async Task<long> Run(IWorkProgress progress, CancellationToken cancellationToken)
    {
        var keys = await later.Open(cancellationToken) + (earlier is null ? 0 : await earlier.Open(cancellationToken));
        var advance = progress.Begin("Exporting", keys);
        await using var afters = later.Read(advance, cancellationToken).GetAsyncEnumerator(cancellationToken);
        await using var befores = (earlier?.Read(advance, cancellationToken) ?? AsyncEnumerable.Empty<StoredState>())
            .GetAsyncEnumerator(cancellationToken);
        var (before, after) = (await Next(befores), await Next(afters));
        while ((before ?? after) is not null)
        {
            var order = before is null ? 1 : after is null ? -1 : KeyRange.Compare(before.Stored.Key, after.Stored.Key);
            await Write(order <= 0 ? before : null, order >= 0 ? after : null, cancellationToken);
            before = order <= 0 ? await Next(befores) : before;
            after = order >= 0 ? await Next(afters) : after;
        }

        Flush();
        return Lines;

        static async ValueTask<StoredState?> Next(IAsyncEnumerator<StoredState> states) =>
            await states.MoveNextAsync() ? states.Current : null;
    }

    public void Dispose() => Json.Dispose();

    private async ValueTask Write(StoredState? before, StoredState? after, CancellationToken cancellationToken)
    {
        if (before is { Stored.Value.IsEmpty: false } && before.Stored.Value.Equals(after?.Stored.Value))
        {
            return;
        }

        // A new release may have written the same data in another form.
        var then = before is null ? null : await earlier!.ContentOf(before, cancellationToken);
        var now = after is null ? null : await later.ContentOf(after, cancellationToken);
        if (then is not null && now is not null && then.Bytes.Span.SequenceEqual(now.Bytes.Span))
        {
            return;
        }

        Json.WriteStartObject();
        WriteAddress((after ?? before)!);
        if (earlier is null)
        {
            WriteContent(after!, now!);
        }
        else
        {
            WriteSide("before", before, then);
            WriteSide("after", after, now);
        }

        Json.WriteEndObject();
        Json.Flush();
        Json.Reset();
        _lines.Write("\n"u8);
        Lines++;
        if (_lines.WrittenCount >= BufferBytes)
        {
            Flush();
        }
    }

    private void Flush()
    {
        output.Write(_lines.WrittenSpan);
        _lines.ResetWrittenCount();
    }

    private void WriteAddress(StoredState state)
    {
        var (address, key, _) = state;
        Json.WriteString("service", Uri.UnescapeDataString(address.Service));
        Json.WriteString("storage", Uri.UnescapeDataString(address.Provider));
        Json.WriteString("state", Uri.UnescapeDataString(address.Name));
        Json.WriteString("type", address.GrainType);
        if (key.IsNumber)
        {
            Json.WritePropertyName("key");
            Json.WriteRawValue(key.Text);
        }
        else
        {
            Json.WriteString("key", key.Text);
        }

        if (key.Extension is not null)
        {
            Json.WriteString("keyExtension", key.Extension);
        }
    }

    private void WriteSide(string name, StoredState? state, StateContent? content)
    {
        if (state is null)
        {
            Json.WriteNull(name);
            return;
        }

        Json.WriteStartObject(name);
        WriteContent(state, content!);
        Json.WriteEndObject();
    }

    private void WriteContent(StoredState state, StateContent content)
    {
        Json.WriteNumber("revision", state.Stored.ModRevision);
        Cyclic += content.HasCycle ? 1 : 0;
        if (content.IsJson)
        {
            Json.WritePropertyName("data");
            Json.WriteRawValue(content.Bytes.Span, skipInputValidation: true);
        }
        else
        {
            Opaque++;
            Json.WriteBase64String("base64", content.Bytes.Span);
        }
    }
}
