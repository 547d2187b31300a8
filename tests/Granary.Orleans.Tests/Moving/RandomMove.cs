using Granary.Orleans.Tests.Transactions;
using Orleans.Runtime;
using static Granary.Orleans.Tests.Moving.MovingApplication;

namespace Granary.Orleans.Tests.Moving;

/// <summary>Deploys random stages of a move, in any order and with kills. Each start must serve the newest data, or be refused.</summary>
/// <remarks>
/// The newest data is that of the last deployment that has written. The old release knows nothing of Granary, so a rollback makes its
/// data the newest. The remedy of each refused move in must work.
/// </remarks>
internal sealed class RandomMove(MovingApplication application, int seed)
{
    private const int Steps = 40;
    private const int KilledExitCode = 137;

    private static readonly Stage[] Stages = [Stage.Old, Stage.In, Stage.In, Stage.In, Stage.Moved, Stage.Moved, Stage.Back, Stage.Mixed];

    private readonly Random _random = new(seed);

    // A silo knows that an earlier one with its endpoint has exited.
    private readonly int _port = LoopbackPorts.Take();

    // A write that a kill has interrupted leaves two possible values.
    private readonly Dictionary<string, HashSet<int>> _newest =
        MovedValues.Keys.ToDictionary(static key => key, static _ => new HashSet<int> { 0 });
    private readonly List<string> _history = [];
    private MovingApplication _application = application;
    private int _lastValue;

    // Then a silo that has neither the old providers nor a record of an unfinished move cannot know of newer data.
    private bool _isOldStoreNewer;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async Task Run()
    {
        await Deploy(Stage.Old, finishes: false);
        for (var step = 0; step < Steps; step++)
        {
            var stage = Stages[_random.Next(Stages.Length)];
            var finishes = stage == Stage.In && _random.Next(3) == 0;
            var isKilled = stage is Stage.In or Stage.Back && _random.Next(3) == 0;
            if (stage != Stage.Moved || !_isOldStoreNewer)
            {
                await (isKilled ? DeployAndKill(stage, finishes) : Deploy(stage, finishes));
            }
        }

        // Whatever has happened, the move can be completed and reversed.
        foreach (var stage in (Stage[])[Stage.In, Stage.Moved, Stage.Back])
        {
            Require(await Deploy(stage, finishes: stage == Stage.In, readsAll: true), $"The last {stage} was refused.");
        }

        TestContext.Current.TestOutputHelper?.WriteLine(string.Join('\n', _history));
    }

    private async Task<bool> Deploy(Stage stage, bool finishes, bool readsAll = false)
    {
        await using var silo = await TryStart(stage);
        if (silo is null)
        {
            return false;
        }

        // Reading a state moves it, so most deployments leave some alone.
        foreach (var key in MovedValues.Keys.Where(_ => _random.Next(3) == 0 || readsAll || stage == Stage.Old))
        {
            var value = await silo.Get(key);
            Require(stage == Stage.Old || _newest[key].Contains(value), $"{key} is {value}, not {string.Join(" or ", _newest[key])}.");
            _newest[key] = [value];
        }

        var finishing = finishes ? silo.Finish() : Task.CompletedTask;
        foreach (var (key, value) in DrawWrites())
        {
            await silo.Set(key, value);
            _newest[key] = [value];
        }

        await finishing;
        _history.AddRange(finishes ? ["finished"] : []);
        _isOldStoreNewer = stage is Stage.Old || (_isOldStoreNewer && stage != Stage.In);
        return true;
    }

    private async Task<RunningSilo?> TryStart(Stage stage)
    {
        try
        {
            _history.Add($"{stage}");
            return await _application.Start(stage, port: _port);
        }
        catch (OrleansConfigurationException refusal)
        {
            _history.Add($"refused: {refusal.Message}");
            if (stage != Stage.In)
            {
                return null;
            }

            _application = _application with { Attempt = _application.Attempt + 1 };
            Require(refusal.Message.Contains($"Attempt to {_application.Attempt}", StringComparison.Ordinal), "It names no new attempt.");
            return await _application.Start(stage, port: _port);
        }
    }

    private async Task DeployAndKill(Stage stage, bool finishes)
    {
        var (old, store, service) = _application;
        var step = new KilledStep(old, store, service, _application.Attempt, _port, stage, finishes, DrawWrites())
        {
            Calls = _random.Next(1, 70),
            Generation = SiloAddress.AllocateNewGeneration(),
        };
        var run = await Tool.End(Tool.Start(EntryPoint.Program, step.Arguments()), Cancellation);
        KilledStep.PassGeneration(SiloAddress.AllocateNewGeneration() + 1);
        var acknowledged = run.All.Split(KilledStep.Acknowledgment).Length - 1;
        _history.Add($"{stage}, to be killed after {step.Calls} calls: exit code {run.ExitCode}, {acknowledged} steps acknowledged");
        Require(run.ExitCode is KilledExitCode or KilledStep.RefusedExitCode, run.All);
        foreach (var (i, (key, value)) in step.Writes.Take(acknowledged).Index())
        {
            _newest[key] = i < acknowledged - 1 ? [value] : [.. _newest[key], value];
        }

        // Its lease would expire.
        await using var client = new GranaryClient(store);
        await client.DeleteAsync(KeyRange.Prefix($"{_application.Prefix}move/lock"), cancellationToken: Cancellation);
    }

    // The first write always changes something.
    private KeyValuePair<string, int>[] DrawWrites() => [.. Enumerable.Range(0, 4).Select(i =>
        KeyValuePair.Create(MovedValues.Keys[_random.Next(MovedValues.Keys.Length)], i > 0 && _random.Next(2) == 0 ? 0 : ++_lastValue))];

    private void Require(bool holds, string failure) => Assert.True(holds, $"{failure} The seed is {seed}:\n{string.Join('\n', _history)}");
}
