using System.Runtime.CompilerServices;
using System.Runtime.ExceptionServices;

namespace Granary.Orleans.Serialization;

/// <summary>Lets a deep state be written and read on any thread, however much of its stack is left.</summary>
internal static class LargeStack
{
    // Only the pages that are used take memory.
    private const int StackBytes = 256 << 20;

    // Leaves any thread enough for the application's converters, and for handling an exception.
    private const int MaxDepthOnAnyStack = 200;

    [ThreadStatic]
    private static bool _isLarge;

    /// <summary>Call it at each level of a function that <see cref="Run"/> runs.</summary>
    public static void Check(int depth)
    {
        RuntimeHelpers.EnsureSufficientExecutionStack();
        if (depth > MaxDepthOnAnyStack && !_isLarge)
        {
            throw new InsufficientExecutionStackException();
        }
    }

    /// <summary>Runs a function that checks its stack, and runs it again on a thread of its own if that was too small.</summary>
    public static TResult Run<TArgument, TResult>(TArgument argument, Func<TArgument, TResult> function)
    {
        try
        {
            return function(argument);
        }
        catch (InsufficientExecutionStackException)
        {
            // The handler runs on top of the full stack.
        }

        return RunOnThread(argument, function);
    }

    /// <summary>Whether an exception says something about the data, and not about the stack or the memory.</summary>
    public static bool IsOfData(Exception failure) => failure is not (InsufficientExecutionStackException or OutOfMemoryException);

    private static TResult RunOnThread<TArgument, TResult>(TArgument argument, Func<TArgument, TResult> function)
    {
        TResult result = default!;
        Exception? failure = null;
        var thread = new Thread(Work, StackBytes) { IsBackground = true, Name = "Granary deep state" };
        thread.Start();
        thread.Join();
        if (failure is InsufficientExecutionStackException)
        {
            throw new InvalidOperationException("The state is nested too deeply. Keep its objects in a list, and link them by IDs.");
        }

        if (failure is not null)
        {
            ExceptionDispatchInfo.Throw(failure);
        }

        return result;

        void Work()
        {
            _isLarge = true;
            try
            {
                result = function(argument);
            }
            catch (Exception exception)
            {
                failure = exception;
            }
        }
    }
}
