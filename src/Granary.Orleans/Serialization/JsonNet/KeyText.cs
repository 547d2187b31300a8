using System.Reflection;
using Newtonsoft.Json;
using Newtonsoft.Json.Linq;

namespace Granary.Orleans.Serialization.JsonNet;

/// <summary>Converts between a dictionary's keys and the names that Json.NET gives them.</summary>
internal static class KeyText
{
    /// <summary>Whether Json.NET has any way from a string to a key of the type.</summary>
    public static bool MayConvert(Type key, JsonNetSettings settings) =>
        key.IsAssignableFrom(typeof(string)) || settings.IsText(key) || Array.Exists(key.GetMethods(), IsConversionFromString);

    /// <summary>Returns null if the key does not read back from its name.</summary>
    public static string? TryFormat<TKey>(TKey key, JsonNetSettings settings)
        where TKey : notnull
    {
        try
        {
            var map = JObject.FromObject(new Dictionary<TKey, int> { [key] = 0 }, Create(settings));
            var name = map.Properties().Single().Name;
            return key.Equals(Parse<TKey>(name, settings)) ? name : null;
        }
        catch (Exception failure) when (LargeStack.IsOfData(failure))
        {
            return null;
        }
    }

    public static TKey Parse<TKey>(string name, JsonNetSettings settings)
        where TKey : notnull => new JObject { [name] = 0 }.ToObject<Dictionary<TKey, int>>(Create(settings))!.Keys.Single();

    private static bool IsConversionFromString(MethodInfo method) =>
        method.Name is "op_Implicit" or "op_Explicit" && method.GetParameters()[0].ParameterType == typeof(string);

    private static JsonSerializer Create(JsonNetSettings settings)
    {
        var serializer = settings.CreateSerializer();
        serializer.Converters.Clear();
        serializer.TypeNameHandling = TypeNameHandling.None;
        serializer.PreserveReferencesHandling = PreserveReferencesHandling.None;
        serializer.MetadataPropertyHandling = MetadataPropertyHandling.Ignore;
        return serializer;
    }
}
