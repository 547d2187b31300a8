using Granary.Orleans.Models;
using Granary.Orleans.Serialization;
using Granary.Orleans.Storage;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Newtonsoft.Json;
using Newtonsoft.Json.Converters;
using Orleans.EventSourcing.StateStorage;
using Orleans.Transactions;

namespace Granary.Orleans.Tests.Models;

/// <summary>Changes of single types, between hosts that are never started.</summary>
public sealed class TypeChangeTests
{
    [Theory]
    [InlineData(typeof(Old.Stage), typeof(New.Stage), @"Stage.Paid \(1\) is gone. If it may be read as Cancelled")]
    [InlineData(typeof(Old.Named), typeof(New.Named), @"Stage.Paid \(1\) is gone. If no data has it")]
    [InlineData(typeof(Old.Range), typeof(New.Range), "Min has another position")]
    [InlineData(typeof(Old.Point), typeof(New.Point), "from Point to the struct Point")]
    [InlineData(typeof(Old.Shape), typeof(New.Shape), "Old.Point, a subtype of .*Shape, is gone")]
    [InlineData(typeof(Old.IBox), typeof(New.IBox), "Box.Count is gone")]
    public void A_change_that_would_be_misread_is_refused(Type old, Type next, string pattern)
    {
        using var first = HostOf(old);
        using var second = HostOf(next);
        var history = ModelFile.Compare(first.Services, new ModelHistory([], []));

        var refusal = Assert.Throws<OrleansConfigurationException>(() => ModelFile.Compare(second.Services, history));

        Assert.Matches(pattern, Assert.Single(Deployments.LinesOf(refusal)));
    }

    [Fact]
    public void Each_construction_of_a_generic_subtype_keeps_the_name_of_a_renamed_member()
    {
        using var first = HostOf(typeof(Old.IBox));
        using var second = HostOf(typeof(Renamed.IBox));
        new SiloModel(second.Services).Continue(ModelFile.Compare(first.Services, new ModelHistory([], []))).ApplyNames();

        var text = SerializerOf(second).Serialize<Renamed.IBox>(new Renamed.Box<int> { Amount = 7 });

        Assert.Contains("\"Count\":7", $"{text}", StringComparison.Ordinal);
    }

    [Fact]
    public void An_upgrade_reaches_the_state_inside_a_class_of_Orleans()
    {
        using var first = HostOf(typeof(int));
        using var second = HostOf(typeof(int), static silo => silo.AddGranaryUpgrade<Old.Point>(1, static json => json["X"] = 100));
        var transactional = new TransactionalStateRecord<Old.Point> { PendingStates = [new() { State = new() }] };
        var (writer, reader) = (SerializerOf(first), SerializerOf(second));

        transactional = reader.Deserialize<TransactionalStateRecord<Old.Point>>(writer.Serialize(transactional))!;
        var journal = reader.Deserialize<GrainStateWithMetaData<Old.Point>>(writer.Serialize(new GrainStateWithMetaData<Old.Point>()))!;

        Assert.Equal((100, 100, 100), (transactional.CommittedState.X, transactional.PendingStates[0].State.X, journal.State.X));
    }

    [Fact]
    public void An_upgrade_of_a_nested_type_is_refused()
    {
        using var host = HostOf(typeof(List<Old.Point>), static silo => silo.AddGranaryUpgrade<Old.Point>(1, static _ => { }));

        var refusal = Assert.Throws<OrleansConfigurationException>(() => ModelFile.Compare(host.Services, new ModelHistory([], [])));

        Assert.Contains("is only a part of states", refusal.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(1e300)]
    [InlineData(0.123456789012)]
    public void A_float_does_not_round_the_double_of_a_later_release(double value)
    {
        using var host = HostOf(typeof(int));
        var text = SerializerOf(host).Serialize(new List<double> { value });

        Assert.Throws<InvalidOperationException>(() => SerializerOf(host).Deserialize<List<float>>(text));
    }

    // A sorted dictionary would follow the program's culture after a read, and a rollback would not recognize its own record.
    [Fact]
    public void A_record_keeps_its_hash_when_it_is_read()
    {
        var types = new Dictionary<string, TypeRecord> { ["b"] = new(TypeKinds.Value), ["a"] = new(TypeKinds.Value) };
        var record = new ClassRecord("grain", "Grain, App", [], [], [], types, [], []);

        var text = System.Text.Json.JsonSerializer.Serialize(record, ModelJson.Default.ClassRecord);

        Assert.Equal(record.Hash(), System.Text.Json.JsonSerializer.Deserialize(text, ModelJson.Default.ClassRecord)!.Hash());
    }

    private static IHost HostOf(Type state, Action<ISiloBuilder>? configure = null) =>
        Deployments.Unstarted(Deployments.Holding<int>().GetGenericTypeDefinition().MakeGenericType(state), configure);

    private static JsonStateSerializer SerializerOf(IHost host) => host.Services.GetRequiredService<DefaultStateSerializer>().Serializer;

    private static class Old
    {
        public enum Stage
        {
            Open,
            Paid,
        }

        public interface IBox;

        public union Shape(Point, Range);

        public sealed record Named([property: JsonConverter(typeof(StringEnumConverter))] Stage Stage);

        public sealed record Range((int Min, int Max) Limits);

        public sealed class Point
        {
            public int X { get; set; }
        }

        public sealed class Box<T> : IBox
        {
            [Id(0)]
            public T? Count { get; set; }
        }
    }

    private static class New
    {
        public enum Stage
        {
            Open,
            Cancelled,
        }

        public interface IBox;

        public union Shape(Old.Range);

        public record struct Point(int X);

        public sealed record Named([property: JsonConverter(typeof(StringEnumConverter))] Stage Stage);

        public sealed record Range((int Max, int Min) Limits);

        public sealed class Box<T> : IBox
        {
            public T? Amount { get; set; }
        }
    }

    private static class Renamed
    {
        public interface IBox;

        public sealed class Box<T> : IBox
        {
            [Id(0)]
            public T? Amount { get; set; }
        }
    }
}
