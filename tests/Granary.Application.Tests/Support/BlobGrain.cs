using System.Security.Cryptography;

namespace Granary.Application.Tests.Support;

internal interface IBlobGrain : IGrainWithIntegerKey
{
    Task Write(int bytes);

    Task Clear();
}

internal sealed class BlobGrain : Grain<BlobGrain.Blob>, IBlobGrain
{
    public Task Write(int bytes)
    {
        State.Text = Convert.ToBase64String(RandomNumberGenerator.GetBytes(bytes / 4 * 3));
        return WriteStateAsync();
    }

    public Task Clear() => ClearStateAsync();

    [GenerateSerializer]
    internal sealed class Blob
    {
        [Id(0)]
        public string Text { get; set; } = "";
    }
}
