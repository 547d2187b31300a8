namespace Granary.Orleans.Serialization;

/// <summary>The construction of a generic type with <see cref="object"/>. It stands for those that a start cannot know.</summary>
internal static class GenericSample
{
    /// <summary>Replaces each parameter in a type. Returns null if a constraint forbids that.</summary>
    public static Type? Of(Type type)
    {
        try
        {
            return Close(type);
        }
        catch (ArgumentException)
        {
            return null;
        }
    }

    /// <summary>Returns the sample of a generic class of the application, or null.</summary>
    public static Type? StandingFor(Type type) =>
        type.IsConstructedGenericType && !TypeOrigin.IsFramework(type) ? Of(type.GetGenericTypeDefinition()) : null;

    private static Type Close(Type type) => type switch
    {
        { ContainsGenericParameters: false } => type,
        { IsGenericParameter: true } => typeof(object),
        { IsArray: true } => Close(type.GetElementType()!).MakeArrayType(),
        _ => type.GetGenericTypeDefinition().MakeGenericType(Array.ConvertAll(type.GetGenericArguments(), Close)),
    };
}
