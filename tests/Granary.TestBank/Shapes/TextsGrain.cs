namespace Granary.TestBank.Shapes;

/// <summary>Strings, bytes, and the values of .NET that are stored as text.</summary>
internal sealed class TextsGrain : ShapeGrain<Texts>
{
    protected override Texts Sample() => new()
    {
        Empty = "",
        Absent = null,
        Escaped = "\"quoted\" \\ / <a href='x'>&\t\r\n\0\u2028",
        Foreign = "Gr\u00fc\u00dfe \u6771\u4eac \U0001F33E",
        Misleading = ["2027-01-08T10:00:00+02:00", "null", "12", "$id", "{\"$ref\":\"1\"}"],
        Letter = '\u00e9',
        Bytes = [0, 1, 127, 128, 255],
        NoBytes = [],
        Id = new Guid("0f8fad5b-d9cb-469f-a165-70867728950e"),
        Links = [new Uri("https://bank.example/a?b=c#d"), new Uri("../relative", UriKind.Relative)],
        Version = new Version(1, 2, 3),
    };
}

[GenerateSerializer]
internal sealed class Texts
{
    [Id(0)]
    public string? Empty { get; set; }

    [Id(1)]
    public string? Absent { get; set; }

    [Id(2)]
    public string? Escaped { get; set; }

    [Id(3)]
    public string? Foreign { get; set; }

    [Id(4)]
    public string[]? Misleading { get; set; }

    [Id(5)]
    public char Letter { get; set; }

    [Id(6)]
    public byte[]? Bytes { get; set; }

    [Id(7)]
    public byte[]? NoBytes { get; set; }

    [Id(8)]
    public Guid Id { get; set; }

    [Id(9)]
    public Uri[]? Links { get; set; }

    [Id(10)]
    public Version? Version { get; set; }
}
