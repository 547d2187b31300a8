using Orleans.Runtime;

namespace Granary.Orleans.Moving.Listing;

/// <summary>The columns in which Orleans' ADO.NET provider stores a grain's key. Text that parses as a number becomes one.</summary>
internal readonly record struct AdoNetKey(long N0, long N1, string? Extension)
{
    public IdSpan AsGuid =>
        GrainIdKeyExtensions.CreateGuidKey(new Guid([.. BitConverter.GetBytes(N0), .. BitConverter.GetBytes(N1)]), Extension);

    public IdSpan AsInteger => GrainIdKeyExtensions.CreateIntegerKey(N1, Extension);

    public IdSpan AsLowerCaseInteger => IdSpan.Create(Extension is null ? $"{N1:x}" : $"{N1:x}+{Extension}");

    /// <summary>Whether the extension is the whole key of a grain, so that its spelling is known.</summary>
    public bool IsText => this is { N0: 0, N1: 0, Extension: [_, ..] } && Of(IdSpan.Create(Extension)) == this;

    /// <summary>The key as Orleans itself would spell it.</summary>
    public IdSpan Canonical => IsText ? IdSpan.Create(Extension!) : N0 == 0 ? AsInteger : AsGuid;

    /// <summary>Returns one spelling for all keys that share a row. A GUID has another hash column than a number with its value.</summary>
    public static IdSpan Normalize(IdSpan key) => WithKey(key).TryGetGuidKey(out _, out _) ? Of(key).AsGuid : Of(key).Canonical;

    public static AdoNetKey Of(IdSpan key)
    {
        if (WithKey(key).TryGetGuidKey(out var guid, out var extension))
        {
            var bytes = guid.ToByteArray();
            return new AdoNetKey(BitConverter.ToInt64(bytes, 0), BitConverter.ToInt64(bytes, 8), extension);
        }

        return WithKey(key).TryGetIntegerKey(out var number, out extension) ? new(0, number, extension) : new(0, 0, key.ToString());
    }

    private static GrainId WithKey(IdSpan key) => new(default, key);
}
