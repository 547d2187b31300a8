using System.Reflection;
using Microsoft.Extensions.DependencyInjection;
using Orleans;
using Orleans.Storage;

namespace Granary.Orleans.Tests.Storage.Graphs;

/// <summary>One generated state, with the type for which a serializer is called.</summary>
internal sealed record GeneratedState(Type Type, object Value)
{
    /// <summary>Returns the same states for the same arguments, in any process.</summary>
    public static IEnumerable<GeneratedState> All(IServiceProvider silo, int seed, int combinations, int valuesOfEach)
    {
        var random = new Random(seed);
        var grains = silo.GetRequiredService<IGrainFactory>();
        foreach (var type in GraphTypes.Choose(random, combinations))
        {
            for (var count = 0; count < valuesOfEach; count++)
            {
                yield return new GeneratedState(type, new GraphGenerator(random, grains).Create(type, mayBeNull: false)!);
            }
        }
    }

    /// <summary>Asserts that one serializer reads the data that another has written.</summary>
    public static void AssertPass(IEnumerable<GeneratedState> states, IGrainStorageSerializer writer, IGrainStorageSerializer reader) =>
        AssertNone(states.Select(state =>
            state.Difference(Data(state.Value), state.Pass(writer, reader), Outcome(() => state.Write(writer).ToString()))));

    public static void AssertNone(IEnumerable<string?> differences)
    {
        var found = differences.OfType<string>().OrderBy(static one => one.Length).DistinctBy(static one => one.Split('\n')[0]).ToList();
        Assert.True(found is [], $"{found.Count} types differ. The shortest:\n{string.Join('\n', found.Take(12))}");
    }

    /// <summary>Returns the result, or the exception in one line.</summary>
    public static string Outcome(Func<string> run)
    {
        try
        {
            return run();
        }
        catch (Exception failure)
        {
            return $"{failure.GetType().Name}: {failure.Message}".ReplaceLineEndings(" ");
        }
    }

    public bool Passes(IGrainStorageSerializer writer, IGrainStorageSerializer reader) => Pass(writer, reader) == Data(Value);

    public string? Difference(string saved, string read, string text) =>
        saved == read ? null : $"{Type}\n  saved {saved}\n  read  {read}\n  text  {text}";

    public BinaryData Write(IGrainStorageSerializer serializer) => (BinaryData)Call(serializer, nameof(serializer.Serialize), Value)!;

    public object? Read(IGrainStorageSerializer serializer, BinaryData text) => Call(serializer, nameof(serializer.Deserialize), text);

    private static string Data(object? graph) => GraphText.Of(graph, isExact: false);

    private string Pass(IGrainStorageSerializer writer, IGrainStorageSerializer reader) => Outcome(() => Data(Read(reader, Write(writer))));

    private object? Call(IGrainStorageSerializer serializer, string method, object argument) =>
        typeof(IGrainStorageSerializer).GetMethod(method)!.MakeGenericMethod(Type)
            .Invoke(serializer, BindingFlags.DoNotWrapExceptions, binder: null, [argument], culture: null);
}
