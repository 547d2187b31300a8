namespace Granary.Orleans.Storage;

/// <summary>Collects what one write has met that a reader might refuse. The binder and the contracts find it by thread.</summary>
/// <param name="verified">Whether a value of a type has been read from a hidden member before.</param>
internal sealed class WrittenTypes(Func<Type, bool> verified)
{
    [field: ThreadStatic]
    public static WrittenTypes? Current { get; set; }

    /// <summary>The types that are not known to be readable; null if there are none.</summary>
    public HashSet<Type>? Doubtful { get; private set; }

    public bool HasHiddenMembers { get; private set; }

    public void AddDoubtful(Type type) => (Doubtful ??= []).Add(type);

    public void AddHidden(Type type)
    {
        HasHiddenMembers = true;
        if (!verified(type))
        {
            AddDoubtful(type);
        }
    }
}
