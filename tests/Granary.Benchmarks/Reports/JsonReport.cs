using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace Granary.Benchmarks.Reports;

/// <summary>A report as JSON.</summary>
internal static class JsonReport
{
    private static readonly JsonSerializerOptions Options = new()
    {
        WriteIndented = true,
        PropertyNamingPolicy = JsonNamingPolicy.CamelCase,

        // Leaves µ and × in names unescaped, since the output is not embedded in HTML.
        Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping,

        // A division by zero must not lose the rest of the report.
        NumberHandling = JsonNumberHandling.AllowNamedFloatingPointLiterals,
        Converters = { new JsonStringEnumConverter(JsonNamingPolicy.CamelCase) },
    };

    public static string Of(Report report)
    {
        var conditions = report.Conditions;
        return JsonSerializer.Serialize(
            new
            {
                conditions.Date,
                conditions.Command,
                conditions.Machine,
                conditions.Granary,
                conditions.Etcd,
                report.Tables,
            },
            Options) + "\n";
    }
}
