namespace Granary.Application.Tests.Support;

internal interface INoteGrain : IGrainWithStringKey
{
    Task Write(string text);

    Task<string> Read();

    Task<Guid> Activation();
}

/// <summary>Serves its state from memory, and saves it again when it deactivates.</summary>
internal sealed class NoteGrain : Grain<NoteGrain.Note>, INoteGrain
{
    private readonly Guid _activation = Guid.NewGuid();

    public Task Write(string text)
    {
        State.Text = text;
        return WriteStateAsync();
    }

    public Task<string> Read() => Task.FromResult(State.Text);

    public Task<Guid> Activation() => Task.FromResult(_activation);

    public override Task OnDeactivateAsync(DeactivationReason reason, CancellationToken cancellationToken) => Write(State.Text);

    [GenerateSerializer]
    internal sealed class Note
    {
        [Id(0)]
        public string Text { get; set; } = "";
    }
}
