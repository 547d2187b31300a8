using System.Buffers;
using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using Google.Protobuf;
using Granary.Protos;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Serialization;
using Orleans.Serialization.Buffers;
using Orleans.Serialization.Cloning;
using Orleans.Serialization.Codecs;
using Orleans.Serialization.Serializers;
using Orleans.Serialization.WireProtocol;

namespace Granary.Grains.Serialization;

/// <summary>
/// Serializes Granary's protobuf messages and byte strings as arguments and results of grain calls, in their own wire format. Inside a
/// silo, they are treated as immutable and pass by reference. An application's messages are left to its own serializers.
/// </summary>
[Alias("granary-protobuf")]
public sealed class ProtobufCodec : IGeneralizedCodec, IGeneralizedCopier, ITypeFilter
{
    private static readonly Type CodecType = typeof(ProtobufCodec);
    private static readonly Assembly OwnMessages = typeof(PutRequest).Assembly;
    private static readonly ConcurrentDictionary<Type, MessageParser> Parsers = new();

    public static IServiceCollection AddTo(IServiceCollection services)
    {
        if (services.Any(static service => service.ServiceType == typeof(ProtobufCodec)))
        {
            return services;
        }

        services.AddSingleton<ProtobufCodec>();
        services.AddSingleton<IGeneralizedCodec>(provider => provider.GetRequiredService<ProtobufCodec>());
        services.AddSingleton<IGeneralizedCopier>(provider => provider.GetRequiredService<ProtobufCodec>());
        services.AddSingleton<ITypeFilter>(provider => provider.GetRequiredService<ProtobufCodec>());
        return services;
    }

    bool IGeneralizedCodec.IsSupportedType(Type type) => IsSupported(type);

    bool IGeneralizedCopier.IsSupportedType(Type type) => IsSupported(type);

    bool? ITypeFilter.IsTypeAllowed(Type type) => IsSupported(type) ? true : null;

    [return: NotNullIfNotNull(nameof(input))]
    public object? DeepCopy(object? input, CopyContext context) => input;

    public void WriteField<TBufferWriter>(ref Writer<TBufferWriter> writer, uint fieldIdDelta, Type? expectedType, object? value)
        where TBufferWriter : IBufferWriter<byte>
    {
        if (ReferenceCodec.TryWriteReferenceField(ref writer, fieldIdDelta, expectedType, value))
        {
            return;
        }

        // The type is always written, because one codec serves all types and is not given the expected type when it reads.
        writer.WriteFieldHeader(fieldIdDelta, typeof(object), value!.GetType(), WireType.LengthPrefixed);
        var bytes = value is ByteString text ? text.Span : ((IMessage)value!).ToByteArray();
        writer.WriteVarUInt32((uint)bytes.Length);
        writer.Write(bytes);
    }

    public object ReadValue<TInput>(ref Reader<TInput> reader, Field field)
    {
        if (field.IsReference)
        {
            return ReferenceCodec.ReadReference<object, TInput>(ref reader, field)!;
        }

        field.EnsureWireType(WireType.LengthPrefixed);
        var placeholder = ReferenceCodec.CreateRecordPlaceholder(reader.Session);
        var bytes = reader.ReadBytes(reader.ReadVarUInt32());
        var type = field.FieldType ?? throw new FieldTypeMissingException(CodecType);
        object value = type == typeof(ByteString) ? UnsafeByteOperations.UnsafeWrap(bytes) : Parser(type).ParseFrom(bytes);
        ReferenceCodec.RecordObject(reader.Session, value, placeholder);
        return value;
    }

    private static bool IsSupported(Type type) =>
        type == typeof(ByteString) || (type.Assembly == OwnMessages && typeof(IMessage).IsAssignableFrom(type));

    private static MessageParser Parser(Type type) => Parsers.GetOrAdd(type, FindParser);

    [UnconditionalSuppressMessage("Trimming", "IL2070", Justification = "A native server keeps all of Granary.Protos.")]
    private static MessageParser FindParser(Type type) => (MessageParser)type.GetProperty("Parser", BindingFlags.Public | BindingFlags.Static)!.GetValue(null)!;
}
