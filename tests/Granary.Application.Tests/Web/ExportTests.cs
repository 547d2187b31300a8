using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Granary.Client;
using Granary.Orleans;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;

namespace Granary.Application.Tests.Web;

/// <summary><c>granary export</c> on the states of a running application, and on its backup.</summary>
public sealed partial class ExportTests : BackedUpTest
{
    private const string Bills = "orleans/default/storage/Default/state/bill/";

    private static readonly DateTimeOffset January = new(2030, 1, 5, 0, 0, 0, TimeSpan.Zero);

    private string Output => Path.Combine(ContentRoot, "bills.jsonl");

    [Fact]
    [Needs(Need.Jq)]
    public async Task The_lines_have_plain_data_from_which_the_manual_makes_its_report()
    {
        var app = await StartWithSmallChunks();
        await Bill(app, 16).Issue(January, 250);
        await Bill(app, 17).Issue(January.AddDays(1), 50, notes: 5000);
        await Bill(app, -1).Issue(January.AddMonths(1), 7);
        await GrainsOf(app).GetGrain<INoteGrain>("a").Write("other type");

        var (lines, said) = await Export("--type=bill");

        var revision = (await StoreOf(app).GetAsync($"{Bills}10/state", Cancellation))!.ModRevision;
        var expected = $$"""
            {"service":"default","storage":"Default","state":"state","type":"bill","key":16,"revision":{{revision}},"data":{
            "IssuedAt":"2030-01-05T00:00:00+00:00","Cents":250,"Status":"Paid","SentBy":"Mail, Print",
            "Lines":[{"Product":"tea","Status":"Paid"},{"Product":"tea","Status":"Paid"}],"Steps":{"first":"Open"},
            "Payment":{"@type":"Card","Brand":"visa"},"Self":null,"Notes":"",
            "Schema":{"$ref":"1","$type":"t"},"Labels":{"$id":"cut\ufffd"} } }
            """;
        Assert.Equal(JsonNode.Parse(expected)!.ToJsonString(), lines[0].ToJsonString());
        Assert.Equal((3, 5000, -1), (lines.Count, $"{lines[1]["data"]!["Notes"]}".Length, (int)lines[2]["key"]!));
        Assert.Contains("1 values have null in place of an object that contains itself", said, StringComparison.Ordinal);
        var manual = await File.ReadAllTextAsync(Path.Combine(Repository.Root, "docs", "dotnet", "bulk-data.md"), Cancellation);
        var report = await Tool.End(Tool.Start(Needs.Use(Need.Jq), ["-rn", Filter().Match(manual).Groups[1].Value, Output]), Cancellation);
        Assert.Equal("2030-01\t300\n2030-02\t7", report.All.Trim().ReplaceLineEndings("\n"));
        File.Delete(Output);
        Assert.Equal(16, (int)Assert.Single((await Export("--key-prefix=16")).Lines)["key"]!);
        var byPrefix = app.Services.GetRequiredService<GrainStates>().List<BillGrain.Bill>(typeof(BillGrain), "10");
        await Assert.ThrowsAsync<ArgumentException>(() => byPrefix.ClearAsync(cancellationToken: Cancellation));
    }

    [Fact]
    public async Task Earlier_and_foreign_formats_are_written_and_a_failure_leaves_no_file()
    {
        var app = await StartWithSmallChunks();
        var store = StoreOf(app);
        const string Earlier = """
            {"$id":"1","$type":"Granary.Application.Tests.Support.BillGrain+Bill, Granary.Application.Tests","Status":1,
            "Lines":{"$type":"System.Collections.Generic.List`1[[X, Y]], System.Private.CoreLib","$values":[{"$id":"2","Status":0}]}}
            """;
        await store.PutAsync($"{Bills}1/state", Earlier, cancellationToken: Cancellation);
        await store.PutAsync($"{Bills}2/state", new byte[] { 0x20, 0xff, 0 }, cancellationToken: Cancellation);

        var (lines, said) = await Export($"--prefix={Bills}");

        Assert.Equal("""{"Status":"Paid","Lines":[{"Status":"Open"}]}""", lines[0]["data"]!.ToJsonString());
        Assert.Equal("IP8A", $"{lines[1]["base64"]}");
        Assert.Contains("1 values are written as Base64", said, StringComparison.Ordinal);
        Assert.Contains("exists already", (await Run()).All, StringComparison.Ordinal);
        File.Delete(Output);
        Assert.Contains("the types are bill", (await Run("--type=BillGrain")).All, StringComparison.Ordinal);
        await Bill(app, 3).Issue(January, 1, notes: 5000);
        await store.DeleteAsync(KeyRange.Prefix("orleans/default/storage/Default/pieces/"), cancellationToken: Cancellation);
        Assert.Contains("chunks of", (await Run()).All, StringComparison.Ordinal);
        Assert.Empty(Directory.GetFiles(ContentRoot, "bills*"));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Two_points_give_the_states_that_differ_with_both_values(bool isOfBackup)
    {
        var app = await StartWithSmallChunks();
        await Task.WhenAll(Enumerable.Range(1, 4).Select(number => Bill(app, number).Issue(January, number, notes: number / 4 * 5000)));
        var before = await RevisionOf(app);
        await Bill(app, 1).Issue(January, 100);
        await Bill(app, 2).Clear();
        await Bill(app, 4).Issue(January, 4, notes: 5000);
        await Bill(app, 5).Issue(January, 5);
        var after = await RevisionOf(app);
        await Bill(app, 3).Issue(January, 300);
        await AwaitBackup(app);
        string[] source = isOfBackup ? [$"--backup={BackupDirectory}", $"--work-dir={ContentRoot}"] : [];

        var (lines, _) = await Export([$"--from-revision={before}", $"--to-revision={after}", .. source]);

        Assert.Equal(
            ["1: 1 100", "2: 2 ", "5:  5"],
            lines.Select(static line => $"{line["key"]}: {line["before"]?["data"]!["Cents"]} {line["after"]?["data"]!["Cents"]}"));
    }

    [Fact]
    [Needs(Need.Etcd)]
    public async Task A_user_exports_only_what_it_may_read()
    {
        await using var server = await TestSupport.Server.Start(Product.Etcd, Cancellation);
        await using var store = new GranaryClient(server.Address);
        await store.PutAsync($"{Bills}eu/1/state", "1", cancellationToken: Cancellation);
        await store.PutAsync($"{Bills}us/1/state", "2", cancellationToken: Cancellation);
        await AuthSetup.Enable(server, Cancellation);
        var grant = $"role grant-permission r --prefix read {Bills}eu/";
        await AuthSetup.AsRoot(server, Cancellation, "user add app:pw", "role add r", grant, "user grant-role app r");
        string[] export = ["export", "--output=-", $"--endpoints={server.Address}", "--user=app:pw"];

        var own = await Tool.End(Tool.StartGranary([.. export, $"--prefix={Bills}eu/"]), Cancellation);
        var all = await Tool.End(Tool.StartGranary(export), Cancellation);

        Assert.Matches("\"key\":\"eu/1\".*\"data\":1}", own.All);
        Assert.Matches("(?s)exported 1 states.*enums stay numbers", own.All);
        Assert.Matches("(?s)THE EXPORT IS INCOMPLETE.*may not read all keys", all.All);
        Assert.Equal((0, 1), (own.ExitCode, all.ExitCode));
    }

    [GeneratedRegex("jq -rn '([^']*)'")]
    private static partial Regex Filter();

    private static IBillGrain Bill(WebApplication app, long number) => GrainsOf(app).GetGrain<IBillGrain>(number);

    private Task<WebApplication> StartWithSmallChunks() =>
        Start(static silo => silo.AddGranaryGrainStorageAsDefault(static storage => storage.PieceBytes = 1000).UseGranary(), WithBackup);

    private Task<Tool> Run(params string[] options) =>
        Tool.Granary(Cancellation, ["export", $"--output={Output}", $"--endpoints={StoreUrl}", .. options]);

    private async Task<(List<JsonNode> Lines, string Said)> Export(params string[] options)
    {
        var export = await Run(options);
        Assert.True(export.ExitCode == 0, export.All);
        return ([.. (await File.ReadAllLinesAsync(Output, Cancellation)).Select(static line => JsonNode.Parse(line)!)], export.All);
    }
}
