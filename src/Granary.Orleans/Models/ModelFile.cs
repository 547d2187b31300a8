using System.Text.Encodings.Web;
using System.Text.Json;
using Orleans.Runtime;

namespace Granary.Orleans.Models;

/// <summary>A <see cref="ModelHistory"/> in a file. Without a store, each difference counts.</summary>
internal static class ModelFile
{
    private static readonly JsonSerializerOptions Readable = new(ModelJson.Default.Options)
    {
        WriteIndented = true,
        NewLine = "\n",
        Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping,
    };

    /// <summary>Returns the history with the silo's model.</summary>
    /// <exception cref="OrleansConfigurationException">The models differ.</exception>
    public static ModelHistory Compare(IServiceProvider services, ModelHistory history)
    {
        var silo = new SiloModel(services).Continue(history);
        if (ModelComparison.Run(silo, history) is [_, ..] differences)
        {
            var later = ModelComparison.RunAfterRenames(services, history, differences);
            throw new OrleansConfigurationException(ModelComparison.Describe([.. differences, .. later]));
        }

        List<ProgramRecord> programs = silo.IsNewProgram ? [silo.Program, .. history.Programs] : history.Programs;
        return new ModelHistory([.. silo.NewClasses, .. history.Classes], programs);
    }

    public static ModelHistory Read(string path)
    {
        try
        {
            var history = JsonSerializer.Deserialize(File.ReadAllText(path), ModelJson.Default.ModelHistory);
            return history ?? throw new JsonException("It is null.");
        }
        catch (JsonException failure)
        {
            throw new InvalidDataException($"{path} is not a model: {failure.Message} Restore it from version control.", failure);
        }
    }

    public static void Write(string path, ModelHistory history)
    {
        Directory.CreateDirectory(Path.GetDirectoryName(Path.GetFullPath(path))!);
        File.WriteAllText(path, JsonSerializer.Serialize(history, Readable) + '\n');
    }
}
