using System.Text.RegularExpressions;
using Granary.Orleans.Indexes;
using Orleans.Runtime;

namespace Granary.Orleans.Tests.OneTxn;

/// <summary>What an index learns from its selector's code.</summary>
public sealed partial class SelectorTests
{
    [Fact]
    public void Other_names_and_another_place_keep_the_fingerprint()
    {
        Assert.Equal(Fingerprint(p => Trim(p.Email)), Fingerprint(account => Strip(account.Email)));
        Assert.Equal(
            Fingerprint(p => p.Tags.Where(tag => tag.Length > 1).Select(tag => (tag, p.Age))),
            Fingerprint(account => account.Tags.Where(one => one.Length > 1).Select(one => (one, account.Age))));

        static string? Trim(string? text) => text?.Trim();
        static string? Strip(string? address) => address?.Trim();
    }

    [Fact]
    public void Another_meaning_changes_it_also_in_a_called_method_an_iterator_or_a_captured_variable()
    {
        string[] all =
        [
            Fingerprint(p => p.Email), Fingerprint(p => p.Notes), Fingerprint(p => p.Email + " a"), Fingerprint(p => p.Email + "a"),
            Fingerprint(p => Trim(p.Email)), Fingerprint(p => TrimEnd(p.Email)), Fingerprint(p => First(p)), Fingerprint(p => Last(p)),
            Fingerprint(p => p.Tags.Where(tag => tag.Length > 1)), Fingerprint(p => p.Tags.Where(tag => tag.Length > 2)),
            Fingerprint(Times(2)), Fingerprint(Times(3)), Fingerprint(Wrapped(Times(2))), Fingerprint(Wrapped(Times(3))),
            Fingerprint(p => Digits().Replace(p.Notes, "")), Fingerprint(p => Spaces().Replace(p.Notes, "")),
        ];

        Assert.Distinct(all);

        static string? Trim(string? text) => text?.Trim();
        static string? TrimEnd(string? text) => text?.TrimEnd();
        static Func<Account, object?> Times(int factor) => p => p.Age * factor;
        static Func<Account, object?> Wrapped(Func<Account, object?> inner) => p => inner(p);
        static IEnumerable<string> First(Account account)
        {
            yield return account.Tags[0];
        }

        static IEnumerable<string> Last(Account account)
        {
            yield return account.Tags[1];
        }
    }

    [Fact]
    public void A_result_that_no_index_takes_is_refused_before_any_state_has_it()
    {
        Func<Account, object?>[] wrong =
        [
            p => new Uri(p.Notes), p => (p.Age, p.Tags), p => p.Tags.Select(tag => new Version(tag)), p => new { p.Age, p.Email },
            p => KeyValuePair.Create(p.Age, p.Age),
        ];

        Assert.All(wrong, selector =>
            Assert.Contains("index 'a' of Account returns",
                Assert.Throws<OrleansConfigurationException>(() => Fingerprint(selector)).Message));
    }

    [Fact]
    public void Every_supported_result_is_accepted()
    {
        Func<Account, object?>[] right =
        [
            p => p.Tags, p => (p.Email, (int?)p.Age, TimeSpan.Zero), p => p.Age > 0 ? p.Age : null, p => Convert.FromHexString(p.Notes),
            p => GrainId.Parse(p.Notes), p => p.Tags.Select(tag => (tag, DayOfWeek.Monday)).ToList(), p => Tuple.Create(p.Age, p.Notes),
            p => (1, 2, 3, 4, 5, 6, 7, 8, p.Age), p => p.Email?.Length,
            p => new List<string?> { p.Email, p.Notes }, p => new HashSet<int> { p.Age }, p => new List<int>(p.Age) { Capacity = 200 },
            p => new System.Collections.ArrayList { p.Age },
        ];

        Assert.Distinct(right.Select(Fingerprint));
    }

    [Fact]
    public void A_selector_that_reads_the_clock_is_refused() => Assert.Contains(
        "calls DateTime.UtcNow",
            Assert.Throws<OrleansConfigurationException>(() => Fingerprint(p => DateTime.UtcNow.Year - p.Age)).Message);

    [GeneratedRegex(@"\d")]
    private static partial Regex Digits();

    [GeneratedRegex(@"\s")]
    private static partial Regex Spaces();

    private static string Fingerprint(Func<Account, object?> selector) => StateIndex.Of("a", selector, false, false, 0).Fingerprint;
}
