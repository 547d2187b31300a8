using System.Buffers;
using System.Runtime.CompilerServices;
using System.Text.Encodings.Web;
using System.Text.Json;
using Granary.Mvcc.Keys;
using Granary.Orleans.Models;
using Granary.Protos;
using Granary.Server.Backups;

namespace Granary.Server.Export;

/// <summary>A state as it is stored.</summary>
/// <param name="Address">The parts of its key.</param>
/// <param name="Key">Its grain's key.</param>
/// <param name="Stored">Its key-value, whose value is empty if it is in chunks.</param>
internal sealed record StoredState(GrainStateKey Address, PlainKey Key, KeyValue Stored);

/// <summary>The content of a state.</summary>
/// <param name="Bytes">Its plain JSON, or otherwise its stored bytes.</param>
/// <param name="IsJson">Which of the two it is.</param>
/// <param name="HasCycle">Whether the JSON lacks a reference to an object inside itself.</param>
internal sealed record StateContent(ReadOnlyMemory<byte> Bytes, bool IsJson, bool HasCycle = false);

/// <summary>Reads the selected states of one source.</summary>
internal sealed class StateReader(IKeySource source, StateSelection selection)
{
    public static readonly JsonWriterOptions Output = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    // A correction may have been typed.
    private static readonly JsonDocumentOptions Input = new()
    {
        MaxDepth = PlainJson.MaxDepth,
        AllowTrailingCommas = true,
        CommentHandling = JsonCommentHandling.Skip,
    };

    private static readonly Dictionary<string, TypeRecord> NoTypes = [];

    private List<KeyRange> _ranges = [];

    public RecordedModel Model { get; } = new(source);

    /// <summary>Finds the states, and returns the number of keys that <see cref="Read"/> will pass.</summary>
    public async Task<long> Open(CancellationToken cancellationToken)
    {
        _ranges = await selection.RangesIn(source, cancellationToken);
        var count = 0L;
        foreach (var range in _ranges)
        {
            count += (await source.Probe(range, countsOnly: true, cancellationToken)).Count;
        }

        return count;
    }

    /// <summary>Returns the states in the order of their keys.</summary>
    public async IAsyncEnumerable<StoredState> Read(Action<long> advance, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        foreach (var range in _ranges)
        {
            await foreach (var stored in source.Read(range, cancellationToken))
            {
                advance(1);
                if (GrainStateKey.Parse(stored.Key) is not { } address)
                {
                    continue;
                }

                var key = PlainKey.Of(address.GrainKey, (await Model.Find(address, cancellationToken)).Class?.KeyKind);
                if (selection.Includes(key))
                {
                    yield return new StoredState(address, key, stored);
                }
            }
        }
    }

    /// <exception cref="InvalidDataException">Some of its chunks are missing.</exception>
    public async ValueTask<StateContent> ContentOf(StoredState state, CancellationToken cancellationToken)
    {
        var bytes = state.Stored.Value.IsEmpty ? await JoinChunks(state, cancellationToken) : state.Stored.Value.Memory;
        var (grainClass, declared) = await Model.Find(state.Address, cancellationToken);
        try
        {
            using var document = JsonDocument.Parse(bytes, Input);
            if (declared is { IsDescribed: false, Type: not null } && !PlainJson.HasMarker(document.RootElement))
            {
                return new StateContent(bytes, IsJson: false);
            }

            var text = new ArrayBufferWriter<byte>(bytes.Length);
            using var json = new Utf8JsonWriter(text, Output);
            var plain = new PlainJson(json, document.RootElement, grainClass?.Types ?? NoTypes);
            plain.Write(document.RootElement, declared?.Type);
            json.Flush();
            return new StateContent(text.WrittenMemory, IsJson: true, plain.HasCycle);
        }
        catch (Exception failure) when (failure is JsonException or InvalidOperationException or KeyNotFoundException)
        {
            // It is another serializer's, or a text that no JSON library would read.
            return new StateContent(bytes, IsJson: false);
        }
    }

    private async Task<ReadOnlyMemory<byte>> JoinChunks(StoredState state, CancellationToken cancellationToken)
    {
        var key = new KeyRange(state.Address.Reference, KeyRange.Successor(state.Address.Reference));
        if (await source.Read(key, cancellationToken).FirstOrDefaultAsync(cancellationToken) is not { } reference)
        {
            return default;
        }

        var joined = new ArrayBufferWriter<byte>();
        await foreach (var chunk in source.Read(state.Address.ChunksOf(reference.Value), cancellationToken))
        {
            joined.Write(chunk.Value.Span);
        }

        return reference.Value.ToStringUtf8().EndsWith($" {joined.WrittenCount}", StringComparison.Ordinal)
            ? joined.WrittenMemory
            : throw new InvalidDataException(
                $"some chunks of {state.Stored.Key.ToStringUtf8()} are missing: recover or clear that state, or export an earlier point");
    }
}
