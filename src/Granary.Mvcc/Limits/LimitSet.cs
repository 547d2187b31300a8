using System.Collections.Immutable;
using Google.Protobuf;
using Granary.Mvcc.Keys;
using Granary.Protos.Admin;

namespace Granary.Mvcc.Limits;

/// <summary>The quotas of prefixes and the request rates of users. It is immutable, as are its messages, and is part of the replicated state.</summary>
public sealed class LimitSet
{
    public static readonly LimitSet Empty = new([]);

    private readonly Limit[] _quotas;

    // For each quota, the position of the one with the longest prefix of its prefix, or -1.
    private readonly int[] _parents;

    public LimitSet(IReadOnlyCollection<Limit> limits)
    {
        Rates = limits.Where(static limit => limit.HasUser).ToImmutableSortedDictionary(static limit => limit.User, static limit => limit, StringComparer.Ordinal);
        _quotas = [.. limits.Where(static limit => limit.HasPrefix).OrderBy(static limit => limit.Prefix, KeyComparer.Instance)];
        _parents = new int[_quotas.Length];
        for (var i = 0; i < _quotas.Length; i++)
        {
            _parents[i] = Enclosing(i - 1, _quotas[i].Prefix.Span);
        }
    }

    /// <summary>The quotas, in the order of their prefixes.</summary>
    public IReadOnlyList<Limit> Quotas => _quotas;

    /// <summary>The request rates, by user.</summary>
    public ImmutableSortedDictionary<string, Limit> Rates { get; }

    public IEnumerable<Limit> All => _quotas.Concat(Rates.Values);

    public int Count => _quotas.Length + Rates.Count;

    /// <summary>The position in <see cref="Quotas"/> of the quota with the longest prefix of a key, or -1. <see cref="ParentOf"/> leads to the others.</summary>
    public int QuotaOf(ReadOnlySpan<byte> key)
    {
        var (low, high) = (-1, _quotas.Length - 1);
        while (low < high)
        {
            var middle = (low + high + 1) / 2;
            (low, high) = _quotas[middle].Prefix.Span.SequenceCompareTo(key) <= 0 ? (middle, high) : (low, middle - 1);
        }

        return Enclosing(low, key);
    }

    /// <summary>The position of the next quota that applies to all keys of this one, or -1.</summary>
    public int ParentOf(int quota) => _parents[quota];

    /// <summary>Whether there is a limit for the same prefix or user.</summary>
    public bool HasSubject(Limit limit) => All.Any(other => HaveSameSubject(other, limit));

    /// <summary>Returns the set with a limit in place of the one for its subject. A limit without any maximum removes that one.</summary>
    public LimitSet With(Limit limit) => new([.. All.Where(other => !HaveSameSubject(other, limit)), .. LimitRules.HasMaximum(limit) ? [limit] : Array.Empty<Limit>()]);

    private static bool HaveSameSubject(Limit left, Limit right) => left.SubjectCase == right.SubjectCase && left.User == right.User && left.Prefix.Equals(right.Prefix);

    // Every prefix of a key is also a prefix of the last quota that sorts at or before the key.
    private int Enclosing(int quota, ReadOnlySpan<byte> key)
    {
        while (quota >= 0 && !key.StartsWith(_quotas[quota].Prefix.Span))
        {
            quota = _parents[quota];
        }

        return quota;
    }
}
