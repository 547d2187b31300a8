using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Granary.Client;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Runtime;

namespace Granary.Orleans.Models;

/// <summary>Reads and extends a service's <see cref="ModelHistory"/>.</summary>
/// <remarks>A write requires that no record has changed since the read, so each has been compared with all earlier ones.</remarks>
internal sealed class ModelStore(IGranaryClient client, IOptions<ClusterOptions> cluster)
{
    private const int MaxOperations = 64;
    private const int MaxBytes = 256 << 10;

    public string Prefix { get; } = OrleansKeys.Model(cluster.Value.ServiceId);

    private string Classes => $"{Prefix}classes/";

    private string Programs => $"{Prefix}programs/";

    /// <exception cref="OrleansConfigurationException">A record is damaged.</exception>
    public async Task<StoredHistory> Read(CancellationToken cancellationToken)
    {
        var pages = client.EnumerateAsync(KeyRange.Prefix(Prefix), cancellationToken: cancellationToken);
        var pairs = await pages.ToListAsync(cancellationToken);
        var stored = new StoredHistory(new ModelHistory([], []), pairs.Select(static one => one.ModRevision).DefaultIfEmpty().Max());

        // The order is that of the first start, which a later change of the record does not alter.
        foreach (var pair in pairs.OrderByDescending(static one => one.CreateRevision))
        {
            var key = pair.Key.ToString();
            if (key.StartsWith(Classes, StringComparison.Ordinal))
            {
                stored.History.Classes.Add(Parse(pair, ModelJson.Default.ClassRecord));
                stored.Keys[stored.History.Classes[^1]] = key;
            }
            else if (key.StartsWith(Programs, StringComparison.Ordinal))
            {
                stored.History.Programs.Add(Parse(pair, ModelJson.Default.ProgramRecord));
            }
        }

        return stored;
    }

    /// <summary>Returns false if another silo has come in between.</summary>
    /// <param name="stored">What the silo has compared its model with.</param>
    /// <param name="silo">Its model.</param>
    /// <param name="outdated">The differences for which there is no data. Their old records lose those states and items.</param>
    /// <param name="cancellationToken">A token that cancels the write.</param>
    public async Task<bool> TryAdd(StoredHistory stored, SiloModel silo, List<Difference> outdated, CancellationToken cancellationToken)
    {
        Dictionary<string, byte[]> puts = [];
        foreach (var differences in outdated.Where(static one => !one.IsOfClass).GroupBy(one => stored.Keys[one.Old]))
        {
            var old = differences.First().Old;
            var items = old.Items.Where(item => differences.All(one => one.Item != item.Key)).ToDictionary();
            var rest = old with { States = [.. old.States.Except(differences.SelectMany(static one => one.States))], Items = items };
            puts[differences.Key] = JsonSerializer.SerializeToUtf8Bytes(rest, ModelJson.Default.ClassRecord);
        }

        foreach (var added in silo.NewClasses)
        {
            var key = $"{Classes}{Uri.EscapeDataString(added.GrainType)}/{added.Hash()}";
            puts[key] = JsonSerializer.SerializeToUtf8Bytes(added, ModelJson.Default.ClassRecord);
        }

        if (silo.IsNewProgram)
        {
            puts[Programs + silo.Program.Hash()] = JsonSerializer.SerializeToUtf8Bytes(silo.Program, ModelJson.Default.ProgramRecord);
        }

        return await TryPut(new(puts), stored.Revision, cancellationToken);
    }

    private static T Parse<T>(KeyValue pair, JsonTypeInfo<T> format)
    {
        try
        {
            return JsonSerializer.Deserialize(pair.Value.Span, format) ?? throw new JsonException("It is null.");
        }
        catch (JsonException failure)
        {
            throw new OrleansConfigurationException(
                $"The record {pair.Key} is damaged: {failure.Message} Restore its earlier version, which has stored names.");
        }
    }

    private async Task<bool> TryPut(Queue<KeyValuePair<string, byte[]>> puts, long revision, CancellationToken cancellationToken)
    {
        while (puts.Count > 0)
        {
            var txn = client.Txn().If(When.ModRevision(KeyRange.Prefix(Prefix)) < revision + 1);
            for (var (count, bytes) = (0, 0); count < MaxOperations && bytes < MaxBytes && puts.TryDequeue(out var put); count++)
            {
                txn.Then(Op.Put(put.Key, put.Value));
                bytes += put.Value.Length;
            }

            var written = await txn.CommitAsync(cancellationToken);
            if (!written.HasSucceeded)
            {
                return false;
            }

            revision = written.Revision;
        }

        return true;
    }
}

/// <param name="History">The records.</param>
/// <param name="Revision">That of the last change to any.</param>
internal sealed record StoredHistory(ModelHistory History, long Revision)
{
    public Dictionary<ClassRecord, string> Keys { get; } = new(ReferenceEqualityComparer.Instance);
}
