namespace Granary.TestBank.Shapes;

/// <summary>Stores and describes the states of the <see cref="ShapeGrain{TState}"/> classes.</summary>
internal static class ShapeApi
{
    public static void Map(WebApplication app)
    {
        app.MapPost("/shapes/all", Names);
        app.MapPost("/fill/{shape}", static (string shape, IGrainFactory grains) => GrainOf(shape, grains).Fill());
        app.MapPost("/describe/{shape}", static (string shape, IGrainFactory grains) => GrainOf(shape, grains).Describe());
        app.MapPost("/rewrite/{shape}", static (string shape, IGrainFactory grains) => GrainOf(shape, grains).Rewrite());
    }

    private static string Names()
    {
        var classes = typeof(ShapeApi).Assembly.GetTypes().Where(IsShape);
        var names = classes.Select(static type => type.Name[..^"Grain".Length].ToLowerInvariant());
        return string.Join(' ', names.Order(StringComparer.Ordinal));
    }

    private static bool IsShape(Type type) =>
        type.BaseType is { IsGenericType: true } parent && parent.GetGenericTypeDefinition() == typeof(ShapeGrain<>);

    private static IShapeGrain GrainOf(string shape, IGrainFactory grains) => grains.GetGrain<IShapeGrain>(GrainId.Create(shape, "sample"));
}
