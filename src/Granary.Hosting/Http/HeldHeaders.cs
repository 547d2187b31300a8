namespace Granary.Hosting.Http;

/// <summary>
/// Limits the memory held by the headers of all requests in flight. With HTTP/2, one byte can repeat 4 KiB of headers, and each repetition becomes a separate
/// string.
/// </summary>
internal sealed class HeldHeaders
{
    // The characters per request that are not counted. Almost all requests stay below this.
    private const int Ordinary = 4 << 10;

    private const long Limit = 32 << 20;

    private long _held;

    /// <summary>Counts the headers of a request, unless that would be too much.</summary>
    /// <param name="headers">The request's headers.</param>
    /// <param name="taken">The amount to release when the request has ended.</param>
    public bool TryTake(IHeaderDictionary headers, out long taken)
    {
        taken = 0;
        foreach (var (name, values) in headers)
        {
            foreach (var value in values)
            {
                taken += name.Length + value!.Length;
            }
        }

        taken = Math.Max(taken - Ordinary, 0);
        if (taken == 0 || Interlocked.Add(ref _held, taken) <= Limit)
        {
            return true;
        }

        Release(taken);
        return false;
    }

    public void Release(long taken) => Interlocked.Add(ref _held, -taken);
}
