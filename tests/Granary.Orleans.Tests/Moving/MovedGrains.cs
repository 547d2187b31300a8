using Orleans;
using Orleans.Runtime;

namespace Granary.Orleans.Tests.Moving;

public interface IStockGrain : IGrain
{
    Task Set(int pieces);

    Task<int> Get();

    Task Clear();
}

public interface IShelfGrain : IStockGrain, IGrainWithStringKey;

public interface IYardGrain : IStockGrain, IGrainWithStringKey;

public interface IPalletGrain : IStockGrain, IGrainWithIntegerKey;

public interface IBinGrain : IStockGrain, IGrainWithGuidKey;

public interface IRackGrain : IStockGrain, IGrainWithIntegerCompoundKey;

public interface ICrateGrain<T> : IStockGrain, IGrainWithStringKey;

/// <summary>All <c>Grain&lt;T&gt;</c> classes have the same name for their state, which is all that ADO.NET stores of a class.</summary>
public abstract class StockGrain<TState> : Grain<TState>, IStockGrain
    where TState : IStock
{
    public Task Set(int pieces)
    {
        State.Pieces = pieces;
        return WriteStateAsync();
    }

    public Task<int> Get() => Task.FromResult(State.Pieces);

    public Task Clear() => ClearStateAsync();
}

public sealed class ShelfGrain : StockGrain<Stock>, IShelfGrain;

public sealed class YardGrain : StockGrain<Stock>, IYardGrain;

public sealed class PalletGrain : StockGrain<BulkStock>, IPalletGrain;

public sealed class BinGrain : StockGrain<LooseStock>, IBinGrain;

public sealed class RackGrain : StockGrain<BulkStock>, IRackGrain;

public sealed class CrateGrain<T>([PersistentState("crate")] IPersistentState<Stock> stock) : Grain, ICrateGrain<T>
{
    public Task Set(int pieces)
    {
        stock.State.Pieces = pieces;
        return stock.WriteStateAsync();
    }

    public Task<int> Get() => Task.FromResult(stock.State.Pieces);

    public Task Clear() => stock.ClearStateAsync();
}

public interface IStock
{
    int Pieces { get; set; }
}

[GenerateSerializer]
public sealed class Stock : IStock
{
    [Id(0)]
    public int Pieces { get; set; }
}

[GenerateSerializer]
public sealed class BulkStock : IStock
{
    [Id(0)]
    public int Pieces { get; set; }
}

[GenerateSerializer]
public sealed class LooseStock : IStock
{
    [Id(0)]
    public int Pieces { get; set; }
}

public interface IDiaryGrain : IGrainWithStringKey
{
    Task Write();

    Task<(int Title, int Pages)> Read();
}

/// <summary>Has a state that its class does not declare.</summary>
public sealed class DiaryGrain(
    [PersistentState("title")] IPersistentState<int> title, IPersistentStateFactory factory, IGrainContext context) : Grain, IDiaryGrain
{
    private readonly IPersistentState<int> _pages = factory.Create<int>(context, new PersistentStateAttribute("pages"));

    public Task Write()
    {
        (title.State, _pages.State) = (1, 2);
        return Task.WhenAll(title.WriteStateAsync(), _pages.WriteStateAsync());
    }

    public Task<(int Title, int Pages)> Read() => Task.FromResult((title.State, _pages.State));
}

public interface IBasketGrain : IGrainWithStringKey
{
    Task<int> Add();
}

public sealed class BasketGrain([PersistentState("items", "baskets")] IPersistentState<int> items) : Grain, IBasketGrain
{
    public async Task<int> Add()
    {
        items.State++;
        await items.WriteStateAsync();
        return items.State;
    }
}

public interface IBinderGrain : IGrainWithStringKey
{
    Task Fill(int characters);
}

public sealed class BinderGrain([PersistentState("text")] IPersistentState<List<string>> pages) : Grain, IBinderGrain
{
    public Task Fill(int characters)
    {
        pages.State.Add(new string('x', characters));
        return pages.WriteStateAsync();
    }
}
