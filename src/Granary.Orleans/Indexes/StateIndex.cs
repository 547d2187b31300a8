using System.Globalization;
using System.Reflection;
using System.Security.Cryptography;
using System.Text;
using Granary.Orleans.Grains;
using Granary.Orleans.Serialization;
using Orleans.Runtime;

namespace Granary.Orleans.Indexes;

/// <summary>An application's declaration of an index.</summary>
internal sealed class StateIndex : IStateCoverage
{
    /// <summary>The limit for all indexes of one state. Replacing them stays within the servers' default limit for a txn.</summary>
    public const int MaxValues = 50;

    private readonly Func<object, object?> _select;
    private readonly MethodInfo _method;
    private volatile string _kinds = "";
    private volatile IndexFolder? _folder;

    private StateIndex(Func<object, object?> select, MethodInfo method) => (_select, _method) = (select, method);

    public required Type StateType { get; init; }

    public required string Name { get; init; }

    public required bool IsUnique { get; init; }

    public required bool IgnoresCase { get; init; }

    /// <inheritdoc cref="IndexRecord.Enums"/>
    public Dictionary<string, string>[]? Enums { get; private init; }

    /// <summary>A hash of the selector's code, the options, and the versions of the states' upgrades.</summary>
    public string Fingerprint { get; private set; } = "";

    /// <inheritdoc cref="ApplicationBuild.IdOf"/>
    public string Build => field ??= ApplicationBuild.IdOf(_method, StateType);

    /// <summary>That of a folder which this build has created after a difference. Silos of 0.2.0-alpha.0.1561 do not choose it.</summary>
    public string OwnFingerprint => $"{Fingerprint}-{Build}";

    /// <summary>Earlier releases have stored entries with encoded values before this one, which no state has any more.</summary>
    public string LeastValue { get; private init; } = "";

    /// <summary>Has this definition's entries. The silo's start sets it.</summary>
    /// <exception cref="IndexNotReadyException">The silo has not started.</exception>
    public IndexFolder Folder
    {
        get => _folder ?? throw new IndexNotReadyException($"The {this} is not ready, because this silo has not started.");
        set => _folder = value;
    }

    /// <summary>The kind of each part of the values that this process has seen; empty before the first.</summary>
    public string Kinds => _kinds;

    /// <summary>What this silo has seen of the writes that did not maintain the index.</summary>
    public ForeignChanges Changes { get; } = new(TimeProvider.System);

    /// <exception cref="OrleansConfigurationException">No index takes the selector's results.</exception>
    public static StateIndex Of<T, TValue>(
        string name, Func<T, TValue> select, bool isUnique, bool ignoreCase, int version, Func<T, object?>? evaluate = null,
        string leastValue = "")
    {
        var code = new SelectorCode(select);
        var index = new StateIndex(state => evaluate is null ? select((T)state) : evaluate((T)state), select.Method)
        {
            StateType = typeof(T),
            Name = name,
            IsUnique = isUnique,
            IgnoresCase = ignoreCase,
            Fingerprint = Hash(FormattableString.Invariant($"{isUnique} {ignoreCase} {version} {code.Description}"), bytes: 8),
            LeastValue = leastValue,
            Enums = code.ResultTypes.Select(IndexValues.EnumsOf).FirstOrDefault(static parts => parts.Any(static names => names.Count > 0)),
        };
        if (Array.Find(code.ResultTypes, static type => !IndexValues.MayTake(type)) is { } unsupported)
        {
            throw new OrleansConfigurationException($"The selector of the {index} returns {unsupported}. {IndexValues.Supported}.");
        }

        return code.UnrepeatableCall is not { } call ? index : throw new OrleansConfigurationException(
            $"The selector of the {index} calls {call}, so one state would have different values. Index what the state has, such as a " +
            "date in UTC, and compare it in the query.");
    }

    public static string Hash(string text, int bytes) => Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(text)), 0, bytes);

    /// <summary>Makes it another definition for each upgrade of its states, which may change their values. Call it once.</summary>
    public void Follow(IEnumerable<StateUpgrade> upgrades)
    {
        var count = upgrades.Count(upgrade => MayCover(upgrade.Type));
        Fingerprint = count == 0 ? Fingerprint : Hash(FormattableString.Invariant($"{Fingerprint} {count}"), bytes: 8);
    }

    /// <summary>Whether what is stored with a type can be or contain a state of this index.</summary>
    public bool MayCover(Type stored)
    {
        var content = DeclaredState.ContentOf(stored);
        return content.IsAssignableTo(StateType) || content.IsAssignableFrom(StateType) || (StateType.IsInterface && content.IsAbstract);
    }

    /// <summary>Returns the values of what is stored by their encodings; none if it is not a state of this index.</summary>
    /// <exception cref="ArgumentException">The selector has failed, or has returned what no index takes.</exception>
    public Dictionary<string, object> ValuesOf(object? stored)
    {
        Dictionary<string, object> values = [];
        if (DeclaredState.Unwrap(stored) is not { } state || !StateType.IsInstanceOfType(state))
        {
            return values;
        }

        // A selector that formats or changes the case of text must give the same result in each request.
        var culture = CultureInfo.CurrentCulture;
        SetCulture(CultureInfo.InvariantCulture);
        try
        {
            foreach (var value in IndexValues.Flatten(_select(state)))
            {
                var encoded = IndexValues.Encode(value, IgnoresCase);
                values[encoded] = value;
                LearnKinds(encoded);
            }
        }
        catch (Exception exception) when (exception is not OutOfMemoryException)
        {
            throw new ArgumentException($"The {this} cannot take this state: {exception.Message}", exception);
        }
        finally
        {
            SetCulture(culture);
        }

        return values.Count <= MaxValues
            ? values
            : throw new ArgumentException($"The {this} cannot take {values.Count} values of one state: the limit is {MaxValues}.");
    }

    /// <summary>Whether no other state may have an encoded value.</summary>
    public bool IsExclusive(string value) => IsUnique && !IndexValues.HasNull(value);

    /// <inheritdoc cref="LeastValue"/>
    public bool IsObsolete(string value) => string.CompareOrdinal(value, LeastValue) < 0;

    public override string ToString() => $"index '{Name}' of {StateType.Name}";

    // Setting it copies the execution context.
    private static void SetCulture(CultureInfo culture)
    {
        if (!ReferenceEquals(CultureInfo.CurrentCulture, culture))
        {
            CultureInfo.CurrentCulture = culture;
        }
    }

    private void LearnKinds(string encoded)
    {
        if (_kinds is "" || _kinds.Contains(IndexValues.Null, StringComparison.Ordinal))
        {
            _kinds = IndexValues.KindsOf(encoded);
        }
    }
}
