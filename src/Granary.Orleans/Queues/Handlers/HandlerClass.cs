using System.Collections.Concurrent;
using System.Reflection;
using Orleans.Runtime;

namespace Granary.Orleans.Queues.Handlers;

/// <summary>A grain class that implements <see cref="IQueueHandler{TItem}"/>. It is thread-safe.</summary>
internal sealed class HandlerClass
{
    private static readonly MethodInfo CallAs = typeof(HandlerClass).GetMethod(nameof(Call), BindingFlags.NonPublic | BindingFlags.Static)!;

    private readonly ConcurrentDictionary<Type, Func<object, object, StreamId, Task>?> _handlers = new();
    private readonly Type[] _itemTypes;

    private HandlerClass(Type[] itemTypes) => _itemTypes = itemTypes;

    public IReadOnlyList<Type> ItemTypes => _itemTypes;

    /// <summary>Returns null for any other class.</summary>
    public static HandlerClass? Of(Type grainClass)
    {
        var itemTypes = grainClass.GetInterfaces()
            .Where(static one => one.IsGenericType && one.GetGenericTypeDefinition() == typeof(IQueueHandler<>))
            .Select(static one => one.GenericTypeArguments[0]);
        return itemTypes.Any() ? new HandlerClass([.. itemTypes]) : null;
    }

    /// <summary>Calls the handler for the most specific type of an item.</summary>
    public Task Handle(object grain, object item, StreamId stream)
    {
        var handler = _handlers.GetOrAdd(item.GetType(), static (type, self) => self.HandlerOf(type), this);
        return handler is not null ? handler(grain, item, stream) : throw SubscriberFailure.WrongType(
            $"An item of {stream} is a {item.GetType()}. Implement IQueueHandler for that type in {grain.GetType()}, and redeliver it.");
    }

    private static Task Call<T>(object grain, object item, StreamId stream) => ((IQueueHandler<T>)grain).HandleAsync((T)item, stream);

    private Func<object, object, StreamId, Task>? HandlerOf(Type item)
    {
        var taken = Array.FindAll(_itemTypes, item.IsAssignableTo);
        var best = taken.MaxBy(type => taken.Count(type.IsAssignableTo));
        return best is null ? null : CallAs.MakeGenericMethod(best).CreateDelegate<Func<object, object, StreamId, Task>>();
    }
}
