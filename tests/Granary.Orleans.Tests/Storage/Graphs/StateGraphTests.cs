using System.Globalization;
using Granary.Orleans.Tests.Transactions;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Serialization;
using Orleans.Storage;

namespace Granary.Orleans.Tests.Storage.Graphs;

/// <summary>Generated object graphs read back field by field.</summary>
public sealed class StateGraphTests
{
    private static readonly IServiceProvider Silo = StateSerializers.BuildSilo();

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private static IGrainStorageSerializer Ours => StateSerializers.Of(Silo);

    /// <summary>The other process: reads one text from each line of a file, and prints what it has read.</summary>
    public static int Describe(string[] arguments)
    {
        var (seed, combinations, values) = (Number(arguments[1]), Number(arguments[2]), Number(arguments[3]));
        foreach (var (state, line) in GeneratedState.All(Silo, seed, combinations, values).Zip(File.ReadLines(arguments[0])))
        {
            Console.WriteLine(GeneratedState.Outcome(() => GraphText.Of(state.Read(Ours, new BinaryData(line)))));
        }

        return 0;

        static int Number(string text) => int.Parse(text, CultureInfo.InvariantCulture);
    }

    [Fact]
    public async Task A_generated_state_reads_back_field_by_field_in_another_process()
    {
        var (seed, combinations, values) = (Seeds.Next(), Tier.Count(quick: 20, full: 1500), Tier.Count(quick: 4, full: 10));
        var states = GeneratedState.All(Silo, seed, combinations, values).ToList();
        Assert.InRange(states.DistinctBy(static state => state.Type).Count(), 150, int.MaxValue);
        var texts = states.ConvertAll(static state => GeneratedState.Outcome(() => state.Write(Ours).ToString()));
        var file = Path.GetTempFileName();
        try
        {
            await File.WriteAllLinesAsync(file, texts, Cancellation);
            var process = Tool.Start(EntryPoint.Program, ["describe-states", file, $"{seed}", $"{combinations}", $"{values}"]);
            var reader = await Tool.End(process, Cancellation);

            var read = reader.Output.Split('\n', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);
            Assert.True(read.Length == states.Count, reader.Error);
            GeneratedState.AssertNone(
                states.Select((state, index) => state.Difference(GraphText.Of(state.Value), read[index], texts[index])));
        }
        finally
        {
            File.Delete(file);
        }
    }

    [Fact]
    public void What_Orleans_own_serializer_keeps_is_read_from_its_text()
    {
        var orleans = StateSerializers.BuildSilo(AllowAllTypes).GetRequiredService<IGrainStorageSerializer>();
        var states = GeneratedState.All(Silo, Seeds.Next(), Tier.Count(quick: 0, full: 1000), valuesOfEach: 2).ToList();
        var kept = states.FindAll(state => state.Passes(orleans, orleans));

        Assert.InRange(kept.Count, states.Count / 10, states.Count);
        GeneratedState.AssertPass(kept, orleans, Ours);

        static void AllowAllTypes(IServiceCollection services) =>
            services.Configure<OrleansJsonSerializerOptions>(static options => options.AllowAllTypes = true);
    }
}
