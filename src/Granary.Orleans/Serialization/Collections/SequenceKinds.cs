using System.Buffers;
using System.Collections;
using System.Collections.Concurrent;
using System.Collections.Frozen;
using System.Collections.Immutable;
using System.Collections.ObjectModel;
using System.ComponentModel;
using System.Reflection;
using System.Runtime.InteropServices;

namespace Granary.Orleans.Serialization.Collections;

/// <summary>The lists, sets, queues and stacks of .NET with one type of item.</summary>
internal static class SequenceKinds<T>
{
    /// <summary>Returns null for a type that is none of them.</summary>
    public static CollectionKind<T>? Find(Type type)
    {
        if (type.IsSZArray)
        {
            return new() { Create = static (_, length) => new T[length], Fill = static (array, items) => items.CopyTo((T[])array) };
        }

        var definition = type.IsConstructedGenericType ? type.GetGenericTypeDefinition() : type;
        return FindMutable(type, definition) ?? FindQueue(type, definition) ?? FindImmutable(definition) ?? FindView(type, definition);
    }

    /// <summary>Describes a collection with a constructor that takes nothing, or a comparer if it has the property of that name.</summary>
    public static CollectionKind<T> Mutable(Type type)
    {
        var comparer = type.GetProperty("Comparer");
        var withComparer = comparer is null ? null : type.GetConstructor([comparer.PropertyType]);
        return new()
        {
            Create = (chosen, _) => chosen is null ? Activator.CreateInstance(type)! : withComparer!.Invoke([chosen]),
            Fill = Refill,
            TakesId = true,
            ComparerType = comparer?.PropertyType,
            Comparer = comparer is null ? null : comparer.GetValue,
        };
    }

    /// <summary>Describes a read-only view of a collection, which it has in a protected property.</summary>
    public static CollectionKind<T> View(Type type, string property, CollectionKind<T> inner)
    {
        var constructor = type.GetConstructors().Single();
        return new()
        {
            Build = (items, comparer) => constructor.Invoke([Filled(items, comparer)]),
            ComparerType = inner.ComparerType,
            InnerType = constructor.GetParameters()[0].ParameterType,
            Inner = type.GetProperty(property, BindingFlags.Instance | BindingFlags.NonPublic)!.GetValue!,
        };

        object Filled(List<T> items, object? comparer)
        {
            var collection = inner.Create!(comparer, items.Count);
            inner.Fill!(collection, items);
            return collection;
        }
    }

    private static CollectionKind<T>? FindMutable(Type type, Type definition)
    {
        if (definition == typeof(List<>))
        {
            return new() { Create = static (_, _) => new List<T>(), Fill = Refill, TakesId = true };
        }

        Type[] collections =
        [
            typeof(HashSet<>), typeof(SortedSet<>), typeof(LinkedList<>), typeof(Collection<>), typeof(ObservableCollection<>),
            typeof(BindingList<>),
        ];
        if (collections.Contains(definition))
        {
            return Mutable(type);
        }

        var isList = type == typeof(ArrayList) || type == typeof(System.Collections.Specialized.StringCollection);
        return isList ? Mutable(type) with { Fill = RefillUntyped } : null;
    }

    // A stack lists its items from the top.
    private static CollectionKind<T>? FindQueue(Type type, Type definition)
    {
        string? add = null;
        var isStack = definition == typeof(Stack<>) || definition == typeof(ConcurrentStack<>) || type == typeof(Stack);
        if (isStack)
        {
            add = nameof(Stack.Push);
        }
        else if (definition == typeof(Queue<>) || definition == typeof(ConcurrentQueue<>) || type == typeof(Queue))
        {
            add = nameof(Queue.Enqueue);
        }
        else if (definition == typeof(ConcurrentBag<>))
        {
            (add, isStack) = (nameof(ConcurrentBag<>.Add), true);
        }

        return add is null ? null : new() { Create = (_, _) => Activator.CreateInstance(type)!, Fill = Fill };

        void Fill(object collection, List<T> items)
        {
            type.GetMethod(nameof(Queue.Clear))!.Invoke(collection, []);
            var addOne = type.GetMethod(add)!.CreateDelegate<Action<T>>(collection);
            foreach (var item in isStack ? Enumerable.Reverse(items) : items)
            {
                addOne(item);
            }
        }
    }

    private static CollectionKind<T>? FindImmutable(Type definition) => definition switch
    {
        _ when definition == typeof(ImmutableArray<>) => new()
        {
            Build = static (items, _) => items.ToImmutableArray(),
            IsDefault = static array => ((ImmutableArray<T>)array).IsDefault,
        },
        _ when definition == typeof(ImmutableList<>) => new() { Build = static (items, _) => items.ToImmutableList() },
        _ when definition == typeof(ImmutableQueue<>) => new() { Build = static (items, _) => ImmutableQueue.CreateRange(items) },
        _ when definition == typeof(ImmutableStack<>) => new()
        {
            Build = static (items, _) => ImmutableStack.CreateRange(Enumerable.Reverse(items)),
        },
        _ when definition == typeof(ImmutableHashSet<>) => new()
        {
            Build = static (items, comparer) => items.ToImmutableHashSet((IEqualityComparer<T>?)comparer),
            ComparerType = typeof(IEqualityComparer<T>),
            Comparer = static set => ((ImmutableHashSet<T>)set).KeyComparer,
        },
        _ when definition == typeof(ImmutableSortedSet<>) => new()
        {
            Build = static (items, comparer) => items.ToImmutableSortedSet((IComparer<T>?)comparer),
            ComparerType = typeof(IComparer<T>),
            Comparer = static set => ((ImmutableSortedSet<T>)set).KeyComparer,
        },
        _ when definition == typeof(FrozenSet<>) => new()
        {
            Build = static (items, comparer) => items.ToFrozenSet((IEqualityComparer<T>?)comparer),
            ComparerType = typeof(IEqualityComparer<T>),
            Comparer = static set => ((FrozenSet<T>)set).Comparer,
        },
        _ => null,
    };

    private static CollectionKind<T>? FindView(Type type, Type definition) => definition switch
    {
        _ when definition == typeof(ReadOnlyCollection<>) => View(type, "Items", Mutable(typeof(List<T>))),
        _ when definition == typeof(ReadOnlyObservableCollection<>) => View(type, "Items", Mutable(typeof(ObservableCollection<T>))),
        _ when definition == typeof(ReadOnlySet<>) => View(type, "Set", Mutable(typeof(HashSet<T>))),
        _ when definition == typeof(ArraySegment<>) => new()
        {
            Build = static (items, _) => new ArraySegment<T>([.. items]),
            IsDefault = static segment => ((ArraySegment<T>)segment).Array is null,
        },
        _ when definition == typeof(Memory<>) => new()
        {
            Items = static memory => MemoryMarshal.ToEnumerable<T>((Memory<T>)memory),
            Build = static (items, _) => items is [] ? default : new Memory<T>([.. items]),
        },
        _ when definition == typeof(ReadOnlyMemory<>) => new()
        {
            Items = static memory => MemoryMarshal.ToEnumerable((ReadOnlyMemory<T>)memory),
            Build = static (items, _) => items is [] ? default : new ReadOnlyMemory<T>([.. items]),
        },
        _ when definition == typeof(ReadOnlySequence<>) => new()
        {
            Items = static sequence => ((ReadOnlySequence<T>)sequence).ToArray(),
            Build = static (items, _) => items is [] ? default : new ReadOnlySequence<T>([.. items]),
        },
        _ when definition == typeof(BitArray) => new() { Build = static (items, _) => new BitArray([.. items.Cast<bool>()]) },
        _ => null,
    };

    private static void Refill(object collection, List<T> items)
    {
        var typed = (ICollection<T>)collection;
        typed.Clear();
        if (collection is List<T> list)
        {
            list.AddRange(items);
        }
        else
        {
            items.ForEach(typed.Add);
        }
    }

    private static void RefillUntyped(object collection, List<T> items)
    {
        var list = (IList)collection;
        list.Clear();
        items.ForEach(item => list.Add(item));
    }
}
