using System.Text.Json;
using Google.Protobuf;
using Granary.Client;
using Granary.Orleans.Models;
using Granary.Server.Backups;
using Grpc.Core;
using KeyRange = Granary.Mvcc.Keys.KeyRange;
using OrleansKeys = Granary.Mvcc.Keys.OrleansKeys;

namespace Granary.Server.Export;

/// <summary>What the silos have recorded of their grain classes. It takes the place of the application's code.</summary>
internal sealed class RecordedModel(IKeySource source)
{
    private readonly Dictionary<(string Storage, string Type), List<ClassRecord>> _classes = [];

    /// <summary>The grain types without a record that the user may read. Their enums stay numbers.</summary>
    public SortedSet<string> Unknown { get; } = new(StringComparer.Ordinal);

    /// <summary>Returns the newest record of a state's class, and that of the state if the class declares it.</summary>
    public async ValueTask<(ClassRecord? Class, StateRecord? State)> Find(GrainStateKey state, CancellationToken cancellationToken)
    {
        if (!_classes.TryGetValue((state.Storage, state.GrainType), out var versions))
        {
            _classes[(state.Storage, state.GrainType)] = versions = await Read(state, cancellationToken);
            Unknown.UnionWith(versions is [] ? [state.GrainType] : []);
        }

        var wanted = new StateRecord(Uri.UnescapeDataString(state.Provider), Uri.UnescapeDataString(state.Name));
        var declaring = versions.Find(version => version.Find(wanted) is not null);
        return (declaring ?? versions.FirstOrDefault(), declaring?.Find(wanted));
    }

    private async Task<List<ClassRecord>> Read(GrainStateKey state, CancellationToken cancellationToken)
    {
        // A generic class is recorded without its arguments.
        var type = Uri.EscapeDataString(state.GrainType.Split('[')[0]);
        var prefix = ByteString.CopyFromUtf8($"{OrleansKeys.Model(Uri.UnescapeDataString(state.Service))}classes/{type}/");
        try
        {
            var records = await source.Read(KeyRange.OfPrefix(prefix), cancellationToken).ToListAsync(cancellationToken);
            return [.. records.OrderByDescending(static one => one.CreateRevision).Select(Parse)];
        }
        catch (GranaryException denied) when (denied.StatusCode == StatusCode.PermissionDenied)
        {
            return [];
        }
    }

    private static ClassRecord Parse(Protos.KeyValue record)
    {
        try
        {
            return JsonSerializer.Deserialize(record.Value.Span, ModelJson.Default.ClassRecord) ?? throw new JsonException("It is null.");
        }
        catch (JsonException failure)
        {
            throw new InvalidDataException($"the record {record.Key.ToStringUtf8()} is damaged: {failure.Message} Export an earlier point");
        }
    }
}
