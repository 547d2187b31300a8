using System.Globalization;
using System.Net;
using Granary.Nemesis.Tests.Histories;
using Grpc.Core;

namespace Granary.Nemesis.Tests.Load;

/// <summary>Sends the operations that <c>/kv</c> offers.</summary>
internal static class PlainKeyRequests
{
    /// <summary>Returns null for any other operation.</summary>
    public static Task<Answer>? TrySend(HttpClient http, Operation operation, CallOptions options) => operation switch
    {
        Operation.Write { Keys: [var key], IfModRevision: null, Lease: 0, User: null, ReadsVersion: false } write =>
            Send(http, HttpMethod.Put, key, new ReadOnlyMemoryContent(Payload.Encode(key, write.Value).Memory), options),
        Operation.Read { Key: { } key, End: null, IsSerializable: false, Revision: null, User: null } =>
            Send(http, HttpMethod.Get, key, content: null, options),

        // HttpClient repeats a request without content if its connection breaks.
        Operation.Delete { End: null } delete => Send(http, HttpMethod.Delete, delete.Key, new ByteArrayContent([]), options),
        _ => null,
    };

    private static Task<Answer> Send(HttpClient http, HttpMethod method, string key, HttpContent? content, CallOptions options) =>
        HttpCalls.Run(options, async token =>
        {
            using var request = HttpCalls.Request(method, $"/kv/{key}", content, options);
            using var response = await http.SendAsync(request, token);
            var exists = response.StatusCode != HttpStatusCode.NotFound;
            if (exists && !response.IsSuccessStatusCode)
            {
                throw HttpCalls.ErrorOf(await response.Content.ReadAsStringAsync(token));
            }

            var revision = Number(response.Headers.GetValues("Granary-Revision").Single());
            if (method != HttpMethod.Get || !exists)
            {
                return new Answer(revision, HasSucceeded: exists || method == HttpMethod.Get, []);
            }

            var value = Payload.Decode(key, await response.Content.ReadAsByteArrayAsync(token));
            return new Answer(revision, HasSucceeded: true, [new Pair(key, value, Number(response.Headers.ETag!.Tag.Trim('"')))]);
        });

    private static long Number(string text) => long.Parse(text, CultureInfo.InvariantCulture);
}
