using System.Net;
using System.Text;
using System.Text.Json;

namespace Granary.Console.Tests;

/// <summary>The endpoint behind the console's tree, which lists a prefix's direct children.</summary>
[Trait(Tier.Name, Tier.Full)]
public sealed class ChildrenTests
{
    private static readonly HttpClient Http = new();

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Page_by_page_there_is_each_key_and_each_folder_once()
    {
        await using var server = await Server.Start(Product.Granary, Cancellation, "--engine", "memory");
        await using var client = new GranaryClient(server.Address);
        var seed = Seeds.Next();
        var random = new Random(seed);
        byte[] letters = [0, (byte)'/', (byte)'a', (byte)'b', 0xfe, 0xff];
        var keys = Enumerable.Range(0, 300)
            .Select(_ => Enumerable.Range(0, random.Next(1, 7)).Select(_ => letters[random.Next(letters.Length)]).ToArray()).ToList();
        foreach (var key in keys)
        {
            await client.PutAsync(key, "v", cancellationToken: Cancellation);
        }

        foreach (var separator in (byte[][])[[], [(byte)'/'], [0xff], [(byte)'a', (byte)'b']])
        {
            foreach (var prefix in (byte[][])[[], [(byte)'a'], [0xff], [0xff, 0xff]])
            {
                var range = KeyRange.Prefix(prefix);
                var expected = keys.Where(key => key.AsSpan().StartsWith(prefix)).Select(key => Entry(key, prefix.Length, separator)).Distinct().Order(StringComparer.Ordinal);
                var found = new List<string>();
                for (var from = range.Key.Span.ToArray(); from is not null;)
                {
                    var (status, answer) = await Invoke(
                        server, from, range.End.Span.ToArray(), prefix.Length, separator, random.Next(1, 40));
                    Assert.Equal(HttpStatusCode.OK, status);
                    found.AddRange(answer.GetProperty("entries").EnumerateArray().Select(static entry => Convert.ToHexString(entry.GetBytesFromBase64())));
                    from = answer.TryGetProperty("next", out var next) ? next.GetBytesFromBase64() : null;
                }

                Assert.True(expected.SequenceEqual(found), $"seed {seed}, prefix {Convert.ToHexString(prefix)}, separator {Convert.ToHexString(separator)}");
            }
        }
    }

    [Fact]
    [Needs(Need.Etcd)]
    public async Task It_hides_keys_that_the_user_may_not_read_and_rejects_invalid_requests()
    {
        await using var server = await Server.Start(Product.Granary, Cancellation, "--engine", "memory");
        Assert.Equal(HttpStatusCode.MethodNotAllowed, (await Http.GetAsync($"{server.Address}/console/children", Cancellation)).StatusCode);
        foreach (var (query, body) in ((string, string)[])
            [("depth=0&separator=Lw==", "{"), ("depth=0&separator=Lw==", ""), ("depth=99999999999&separator=Lw==", """{"key":"YQ=="}"""), ("depth=0&separator=%", """{"key":"YQ=="}""")])
        {
            using var answer = await Http.PostAsync($"{server.Address}/console/children?{query}", new StringContent(body), Cancellation);
            Assert.Equal((query, body, HttpStatusCode.BadRequest), (query, body, answer.StatusCode));
        }

        foreach (var command in (string[])["user add root:roots", "user grant-role root root", "auth enable"])
        {
            await Tool.Etcdctl(server, Cancellation, command.Split(' '));
        }

        var (status, refusal) = await Invoke(server, [0], [0], 0, [(byte)'/'], 10);
        Assert.Equal((HttpStatusCode.BadRequest, "etcdserver: user name is empty"), (status, refusal.GetProperty("message").GetString()));
    }

    private static string Entry(byte[] key, int depth, byte[] separator)
    {
        var at = separator.Length == 0 ? -1 : key.AsSpan(depth).IndexOf(separator);
        return Convert.ToHexString(at < 0 ? key : key[..(depth + at + separator.Length)]);
    }

    private static async Task<(HttpStatusCode Status, JsonElement Answer)> Invoke(
        Server server, byte[] from, byte[] end, int depth, byte[] separator, int limit)
    {
        var body = JsonSerializer.Serialize(new { key = Convert.ToBase64String(from), range_end = Convert.ToBase64String(end), limit });
        using var answer = await Http.PostAsync(
            $"{server.Address}/console/children?depth={depth}&separator={Uri.EscapeDataString(Convert.ToBase64String(separator))}",
            new StringContent(body, Encoding.UTF8, "application/json"),
            Cancellation);
        return (answer.StatusCode, JsonSerializer.Deserialize<JsonElement>(await answer.Content.ReadAsStringAsync(Cancellation)));
    }
}
