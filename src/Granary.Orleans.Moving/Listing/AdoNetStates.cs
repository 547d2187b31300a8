using System.Collections.Concurrent;
using System.Data.Common;
using System.Globalization;
using System.Reflection;
using System.Runtime.CompilerServices;
using Granary.Orleans.Indexes;
using Granary.Orleans.Internals;
using Orleans;
using Orleans.Runtime;
using Orleans.Serialization.TypeSystem;

namespace Granary.Orleans.Moving.Listing;

/// <summary>Orleans' ADO.NET provider keeps a state in a row of <c>OrleansStorage</c>, with its name but not its grain's type.</summary>
/// <param name="storage">The storage.</param>
/// <param name="options">The provider's options.</param>
/// <param name="serviceId">The provider's ID of the service.</param>
/// <param name="types">Finds the type that a JSON payload names.</param>
/// <param name="isReadable">Whether a row's payload deserializes as a type.</param>
internal sealed class AdoNetStates(
    ListedStorage storage, object options, string serviceId, TypeResolver types, Func<Type, OldRow, bool> isReadable) : OldStates(storage)
{
    public const string ProviderClass = "Orleans.Storage.AdoNetGrainStorage";

    private const string Table = "OrleansStorage";

    // The provider does not use the type of the ID that it gets.
    private static readonly GrainType AnyType = GrainType.Create("unknown");

    private static readonly Type[] NumericKeys =
        [typeof(IGrainWithIntegerKey), typeof(IGrainWithGuidKey), typeof(IGrainWithIntegerCompoundKey), typeof(IGrainWithGuidCompoundKey)];

    private readonly ConcurrentDictionary<string, Type?> _named = new();

    public override object Database => options.Property("DataSource") ?? options.Property("ConnectionString")!;

    // The provider's statement also compares hashes of the key, which depend on its options and on the version of Orleans.
    public override bool HasHiddenRows => true;

    private MethodInfo? CreateConnection =>
        options.GetType().Assembly.GetType(OrleansInternals.AdoNetConnectionsClass)?.GetMethod("CreateConnection");

    public static bool HasDatabase(object options) => (options.Property("DataSource") ?? options.Property("ConnectionString")) is not null;

    public override string RowOf(string stateName, GrainId grain) => $"{stateName}/{AdoNetKey.Normalize(grain.Key)}";

    // The provider takes its statements from the database, where they may name other tables.
    public override async Task<bool> CanList(CancellationToken cancellationToken)
    {
        if (Database is string && CreateConnection is null)
        {
            return false;
        }

        await using var connection = await Open(cancellationToken);
        await using var command = connection.CreateCommand();
        command.CommandText = "SELECT QueryText FROM OrleansQuery WHERE QueryKey = 'ReadFromStorageKey'";
        var words = $"{await command.ExecuteScalarAsync(cancellationToken)}".Split([' ', '\t', '\r', '\n', ';']);
        return words.Contains(Table, StringComparer.OrdinalIgnoreCase);
    }

    public override async IAsyncEnumerable<OldRow> List(bool withPayloads, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        await using var connection = await Open(cancellationToken);
        await using var command = Select(connection, withPayloads ? "PayloadBinary" : "ModifiedOn");
        await using var reader = await command.ExecuteReaderAsync(cancellationToken);
        while (await reader.ReadAsync(cancellationToken))
        {
            var key = new AdoNetKey(NumberIn(reader, 1), NumberIn(reader, 2), reader.GetValue(3) is string and [_, ..] text ? text : null);
            var grain = new GrainId(AnyType, key.Canonical);
            var name = reader.GetString(0);
            var row = new OldRow($"{name}/{grain.Key}", name, grain, NumberIn(reader, 4).ToString(CultureInfo.InvariantCulture));

            // A row that is deleted and written again repeats its versions.
            yield return withPayloads
                ? row with { Payload = (byte[])reader.GetValue(5) }
                : row with { Version = FormattableString.Invariant($"{row.ETag} {reader.GetDateTime(5).Ticks}") };
        }
    }

    public override async IAsyncEnumerable<string> Services([EnumeratorCancellation] CancellationToken cancellationToken)
    {
        await using var connection = await Open(cancellationToken);
        await using var command = connection.CreateCommand();
        command.CommandText = $"SELECT DISTINCT ServiceId FROM {Table}";
        command.CommandTimeout = 0;
        await using var reader = await command.ExecuteReaderAsync(cancellationToken);
        while (await reader.ReadAsync(cancellationToken))
        {
            yield return reader.GetString(0);
        }
    }

    public override Attribution Attribute(OldRow row)
    {
        var key = AdoNetKey.Of(row.Grain.Key);
        var named = StateContents.TypeNameIn(row.Payload.Span) is { } name ? _named.GetOrAdd(name, Resolve) : null;
        var classes = Storage.Classes.ByStateName[row.StateName].Where(one => KeyOf(one.Class, key) is not null).ToList();
        var grains = classes.Where(static one => !one.Class.ContainsGenericParameters)
            .Select(one => new GrainId(one.Type, KeyOf(one.Class, key)!.Value))
            .ToList();
        var owners = grains.SelectMany(grain => Storage.OwnersOf(row.StateName, grain)).Where(owner => MayHave(owner.Type!)).ToList();
        owners = owners.Count > 1 && owners.FindAll(owner => isReadable(owner.Type!, row)) is [_, ..] readers ? readers : owners;
        var mayBeGeneric = classes.Exists(one =>
            one.Class.ContainsGenericParameters && Array.Exists(one.States, state => state.Name == row.StateName && MayHave(state.Type)));
        if (owners is [] && !mayBeGeneric && Storage.OfReplacedStorage(grains.Select(grain => (row.StateName, grain))) is { } replaced)
        {
            return replaced;
        }

        return new Attribution([.. owners.SelectMany(Spellings)], owners switch
        {
            _ when mayBeGeneric => "It may belong to a generic grain class, whose type arguments ADO.NET does not store",
            [] => "No grain class declares it, and ADO.NET does not store its grain's type",
            [var one] when !HasLostSpelling(one) => null,
            [_] => "Its grain has a string key that looks like a number or a GUID, which ADO.NET stores without case and leading zeros",
            _ => "Several grain classes declare such a state, and ADO.NET does not store its grain's type",
        });

        bool HasLostSpelling(RowOwner owner) => !key.IsText && HasStringKey(classes.Find(one => one.Type == owner.Grain.Type)!.Class);

        // A word such as "cafe" is stored as a hexadecimal number, and is as likely in one case as in the other.
        IEnumerable<RowOwner> Spellings(RowOwner owner) => HasLostSpelling(owner) && key.N0 == 0
            ? new[] { owner, owner with { Grain = new GrainId(owner.Grain.Type, key.AsLowerCaseInteger) } }.Distinct()
            : [owner];

        bool MayHave(Type declared) => named is null || named.IsAssignableTo(declared) || declared.IsGenericParameter
            || (declared.ContainsGenericParameters && (named.IsGenericType || named.IsArray || named.BaseType != typeof(object)));
    }

    private static long NumberIn(DbDataReader reader, int column) => Convert.ToInt64(reader.GetValue(column), CultureInfo.InvariantCulture);

    // A class without any of Orleans' interfaces for keys can have any key.
    private static bool HasStringKey(Type grainClass) =>
        grainClass.IsAssignableTo(typeof(IGrainWithStringKey)) || !Array.Exists(NumericKeys, grainClass.IsAssignableTo);

    // Returns null if no grain of the class has these columns.
    private static IdSpan? KeyOf(Type grainClass, AdoNetKey key)
    {
        if (HasStringKey(grainClass))
        {
            return key.Canonical;
        }

        var (ofInteger, ofGuid) = key.Extension is null
            ? (typeof(IGrainWithIntegerKey), typeof(IGrainWithGuidKey))
            : (typeof(IGrainWithIntegerCompoundKey), typeof(IGrainWithGuidCompoundKey));
        return key.N0 == 0 && grainClass.IsAssignableTo(ofInteger) ? key.AsInteger : grainClass.IsAssignableTo(ofGuid) ? key.AsGuid : null;
    }

    private Type? Resolve(string name) => types.TryResolveType(name, out var type) ? type : null;

    private DbCommand Select(DbConnection connection, string lastColumn)
    {
        var command = connection.CreateCommand();
        var service = command.CreateParameter();
        service.ParameterName = "ServiceId";
        service.Value = serviceId;
        command.Parameters.Add(service);
        var marker = $"{options.Property("Invariant")}".StartsWith("Oracle", StringComparison.Ordinal) ? ':' : '@';
        var names = Storage.SoleUsers?.SelectMany(static user => user.States).Select(static state => $"'{state.Name}'");
        var filter = names is null ? "" : $" AND GrainTypeString IN ({string.Join(", ", names)})";
        command.CommandText = $"SELECT GrainTypeString, GrainIdN0, GrainIdN1, GrainIdExtensionString, Version, {lastColumn} FROM {Table} " +
            $"WHERE ServiceId = {marker}ServiceId AND PayloadBinary IS NOT NULL{filter}";

        // The table has no index for this.
        command.CommandTimeout = 0;
        return command;
    }

    private async Task<DbConnection> Open(CancellationToken cancellationToken)
    {
        var connection = Database is DbDataSource source
            ? source.CreateConnection()
            : (DbConnection)CreateConnection!.Call(null, options.Property("Invariant"), Database);
        try
        {
            await connection.OpenAsync(cancellationToken);
            return connection;
        }
        catch
        {
            await connection.DisposeAsync();
            throw;
        }
    }
}
