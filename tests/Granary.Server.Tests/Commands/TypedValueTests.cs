using System.CommandLine;
using System.Globalization;
using Granary.Server.Backups;
using Granary.Server.Commands;
using Granary.Settings;

namespace Granary.Server.Tests.Commands;

/// <summary>Values as people type them on a command line, or paste them from other tools.</summary>
public sealed class TypedValueTests : IDisposable
{
    private readonly string _file = Path.GetTempFileName();

    public void Dispose() => File.Delete(_file);

    [Theory]
    [InlineData("@FILE")]
    [InlineData("@acme/")]
    [InlineData("-abc")]
    [InlineData("/h")]
    [InlineData("status")]
    [InlineData("=a:b \"c\" ")]
    [InlineData("")]
    public void A_value_is_literal(string value)
    {
        File.WriteAllText(_file, "content");
        value = value.Replace("FILE", _file, StringComparison.Ordinal);
        Assert.Equal(value, Valid("top", "--json", value).GetValue<string>("PREFIX"));
        Assert.Equal(value, Valid("ranges", "split", "--", value).GetValue<string>("KEY"));
        Assert.Equal(value, Valid("limit", "set", "--prefix", value, "--max-keys=1").GetValue<string>("--prefix"));
        Assert.Equal(value, Valid("limit", "set", $"--prefix={value}", "--max-keys=1").GetValue<string>("--prefix"));
        Assert.Equal(value, ServeCommand.FlagsOf(Valid("-name", value, "-data-dir", "d")).Flags["name"]);
        Assert.Equal(value, ServeCommand.FlagsOf(Valid($"--name={value}", "--data-dir=d")).Flags["name"]);
    }

    [Fact]
    public void A_file_of_arguments_is_read_where_no_value_can_be_meant()
    {
        File.WriteAllText(_file, "# flags\n--name one\n");
        Assert.Equal("one", ServeCommand.FlagsOf(Valid("serve", $"@{_file}")).Flags["name"]);
    }

    [Theory]
    [InlineData("50,000", 50_000)]
    [InlineData("50 000", 50_000)]
    [InlineData("50\u202f000", 50_000)]
    [InlineData("50'000", 50_000)]
    [InlineData("1.000.000", 1_000_000)]
    [InlineData("5.000e4", 50_000)]
    [InlineData("50.0", 50)]
    [InlineData("5,000,000,000", 5_000_000_000)]
    public void An_unambiguous_number_is_accepted(string text, long number)
    {
        Assert.Equal(number, FlagValues.Long(text));
        Assert.Equal(number, Valid("limit", "set", "--max-keys", text).GetValue<long?>("--max-keys"));
        Assert.Equal(number, Valid("backup", "restore", "b", "--to-revision", text).GetValue<long?>("--to-revision"));
    }

    [Theory]
    [InlineData("1,048,576", 1 << 20)]
    [InlineData("50,000 B", 50_000)]
    [InlineData("1_500MB", 1_500_000_000)]
    [InlineData("1.500GB", 1_500_000_000)]
    [InlineData("1,000,000 kB", 1_000_000_000)]
    public void An_unambiguous_size_is_accepted(string text, long bytes) => Assert.Equal(bytes, FlagValues.Bytes(text));

    [Theory]
    [InlineData("limit set --max-keys 50.000", "write 50000 or 50")]
    [InlineData("limit set --max-keys 5,00", "a comma can only separate thousands")]
    [InlineData("limit set --max-keys 1,000.000", "a comma can only separate thousands")]
    [InlineData("limit set --max-keys 0", "at least 1")]
    [InlineData("limit set --max-rate 3e9", "the maximum is 2147483647")]
    [InlineData("limit set --max-bytes 50.000B", "write 50000B or 50B")]
    [InlineData("limit set --max-bytes 1,500MB", "write 1500MB or 1.5MB")]
    [InlineData("limit set --max-bytes 1,5GB", "a comma can only separate thousands")]
    [InlineData("limit set --max-bytes 99999999999999999999PiB", "8GiB")]
    [InlineData("backup restore b --to-revision 1.041", "write 1041")]
    [InlineData("backup restore b --bump-revision many", "--bump-revision: \"many\" is not a whole number of at least 0")]
    [InlineData("top --depth two", "--depth: \"two\" is not a whole number of at least 0")]
    public void Another_number_is_explained(string line, string ending) =>
        Assert.EndsWith(ending, UsageErrors.Of(CommandLine.Parse(line.Split(' ')), line.Split(' ')), StringComparison.Ordinal);

    [Theory]
    [InlineData("2020-01-03t12:00:05z", 5)]
    [InlineData("2020-01-03T13:00+01:00", 0)]
    [InlineData("2020-01-03 12:00:05+00", 5)]
    [InlineData("2020-01-03 07:00:05.25-05", 5.25)]
    [InlineData("2020-01-03 12:00:05 UTC", 5)]
    [InlineData(" 2020-01-03 17:30:05 +0530\n", 5)]
    [InlineData("2020-01-03 13:00:05.500000001 +0100 CET m=+0.001", 5.5)]
    [InlineData("2020-01-03 09:00:05 -0300 -03", 5)]
    [InlineData("2020-01-03T12:00:05,500000000+00:00", 5.5)]
    [InlineData("2020/01/03 12:00:05 UTC", 5)]
    [InlineData("Fri 2020-01-03 12:00:05 UTC", 5)]
    [InlineData("Fri Jan  3 12:00:05 UTC 2020", 5)]
    [InlineData("Fri Jan  3 12:00:05 PM UTC 2020", 5)]
    [InlineData("Fri Jan 3 13:00:05 2020 +0100", 5)]
    [InlineData("Fri, 03 Jan 2020 12:00:05 GMT", 5)]
    [InlineData("20200103T120005.250Z", 5.25)]
    [InlineData("@1578052805", 5)]
    public void A_time_is_read_as_other_tools_print_it(string text, double seconds) => Assert.Equal(
        DateTimeOffset.Parse("2020-01-03T12:00:00Z", CultureInfo.InvariantCulture).AddSeconds(seconds),
        PointArguments.ParseTime("--to-time", text));

    [Theory]
    [InlineData("2020-01-03")]
    [InlineData("2020-01-03 12:00:05")]
    [InlineData("2020-01-03 12:00:05 CST")]
    [InlineData("2020-01-03 12:00:05 UTC+02")]
    [InlineData("2020-01-03 12:00:05+99")]
    [InlineData("01/03/2020 12:00:05 UTC")]
    public void A_time_that_is_not_one_instant_is_refused(string text) => Assert.Contains(
        "time zone", Assert.Throws<SettingsException>(() => PointArguments.ParseTime("--to-time", text)).Message, StringComparison.Ordinal);

    private static ParseResult Valid(params string[] arguments)
    {
        var parsed = CommandLine.Parse(arguments);
        Assert.Null(UsageErrors.Of(parsed, arguments));
        return parsed;
    }
}
