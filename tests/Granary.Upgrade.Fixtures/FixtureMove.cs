namespace Granary.Upgrade.Fixtures;

/// <summary>
/// The shop and the Granary that it moves from, whose data is in the directory <c>old</c>. Before the move, each cart had one item.
/// </summary>
public sealed class FixtureMove : IAsyncDisposable
{
    /// <summary>Has received a second item in the new store, and in <see cref="Fixture.MovedBack"/> a third in the old one.</summary>
    public const string MovedCart = "moved";

    /// <summary>Has never been read in the new store.</summary>
    public const string UnreadCart = "unread";

    /// <summary>Has been cleared in the new store, except in <see cref="Fixture.MoveRehearsed"/>.</summary>
    public const string ClearedCart = "cleared";

    public const string RemindedCart = "reminded";

    private const string ConnectionString = "ConnectionStrings__granary";

    private readonly Server _server = Server.NotStarted(Product.Granary, FixtureFlags.Embedded);
    private readonly Server _oldStore;
    private readonly CancellationToken _cancellation;

    public FixtureMove(string program, CancellationToken cancellationToken)
    {
        _cancellation = cancellationToken;
        _oldStore = Server.NotStarted(Product.Granary, [.. FixtureFlags.Embedded, $"--data-dir={Path.Combine(_server.Home, "old")}"]);
        _server.Variables["SHOP_OLD_STORE"] = _oldStore.Address;
        Shop = FixtureWebShop.AsShop(_server, program, cancellationToken);
    }

    public ShopInstance Shop { get; }

    /// <summary>Starts the shop again, and the old store unless it runs.</summary>
    /// <param name="move"><c>rehearsal</c>, <c>in</c>, <c>back</c>, or empty for no move.</param>
    public async Task Start(string move)
    {
        await Prepare(move);
        await _server.StartAgain(_cancellation);
    }

    /// <summary>Returns the output of a start that must fail.</summary>
    public async Task<string> RefusalOf(string move)
    {
        await Prepare(move);
        return (await _server.StartExpectingRefusal(_cancellation)).Said;
    }

    /// <summary>Returns the keys that record the progress of the move.</summary>
    public async Task<string[]> Read()
    {
        var keys = await Shop.ReadFolder("orleans/default/move");
        return [.. keys.Select(static key => $"{key.Key.ToStringUtf8()} [{key.Value.ToStringUtf8()}]")];
    }

    public async ValueTask DisposeAsync()
    {
        await _oldStore.DisposeAsync();
        await _server.DisposeAsync();
    }

    /// <summary>Takes the shop through all phases, and passes the name and the content of each while nothing runs.</summary>
    internal async Task Write(Action<string, string[]> save)
    {
        _server.Variables[ConnectionString] = _oldStore.Address;
        await Start(move: "");
        _server.Variables.Remove(ConnectionString);
        await Task.WhenAll(((string[])[MovedCart, UnreadCart, ClearedCart, RemindedCart]).Select(cart => Shop.Call("add", cart)));
        await Shop.Call("remind", RemindedCart);

        await Start("rehearsal");
        await Shop.Call("add", MovedCart);
        await Save(Fixture.MoveRehearsed);
        Directory.Delete(Path.Combine(_server.Home, ".granary"), recursive: true);

        await Start("in");
        await Shop.Call("add", MovedCart);
        await Shop.Call("clear", ClearedCart);
        await Save(Fixture.MoveStarted);

        await Start("in");
        await Shop.Call("finish-move", "all");
        await Save(Fixture.MoveFinished);

        await Start("back");
        await Shop.Call("add", MovedCart);
        await Save(Fixture.MovedBack);

        async Task Save(string name)
        {
            var content = await Read();
            await _server.Stop(_cancellation);
            await _oldStore.Stop(_cancellation);
            save(name, content);
        }
    }

    private async Task Prepare(string move)
    {
        await (_server.IsRunning ? _server.Stop(_cancellation) : Task.CompletedTask);
        await (_oldStore.IsRunning ? Task.CompletedTask : _oldStore.StartAgain(_cancellation));
        _server.Variables["SHOP_MOVE"] = move;
    }
}
