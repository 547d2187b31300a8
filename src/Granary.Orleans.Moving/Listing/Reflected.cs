using System.Reflection;

namespace Granary.Orleans.Moving.Listing;

/// <summary>Uses the public members of packages that an application may lack, and that this one therefore does not reference.</summary>
internal static class Reflected
{
    /// <summary>Returns null if there is no such property.</summary>
    public static object? Property(this object owner, string name) => owner.GetType().GetProperty(name)?.GetValue(owner);

    public static object Call(this MethodInfo method, object? target, params object?[] arguments) =>
        method.Invoke(target, BindingFlags.DoNotWrapExceptions, binder: null, arguments, culture: null)!;
}
