using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;

namespace Granary.Hosting.Lifetime;

/// <summary>Distinguishes a failed allocation of an embedding application from one of the server. It is thread-safe.</summary>
/// <remarks>
/// The innermost frame of the stack that is not in one of the server's libraries decides. Without such a frame, as in a timer queue or a
/// socket loop, the failure may be the server's. Reading the stack allocates, so a reserve is released first. That also lets the server's
/// threads continue while the application's operation unwinds, and lets grains save if the process must stop.
/// </remarks>
internal static class ApplicationAllocations
{
    private static readonly int ReserveBytes = (int)Math.Min(16 << 20, MemoryExhaustion.LimitBytes / 32);
    private static readonly string[] ServerRoots = ["Granary.Hosting", "Granary.Orleans.Server", "granary"];
    private static readonly TimeSpan RenewalDelay = TimeSpan.FromSeconds(10);
    private static readonly Lock Gate = new();
    private static readonly Timer Renewal = CreateTimer();

    // Each await throws the application's exception again, on a stack that may have none of its frames.
    private static readonly List<Exception> Recent = [];

    // It is never written, so it counts toward the heap's limit, but occupies no physical memory.
    private static byte[]? _reserve;

    /// <summary>Takes the reserve, unless it exists. The process keeps it from then on.</summary>
    public static void Prepare()
    {
        lock (Gate)
        {
            try
            {
                Recent.Clear();
                _reserve ??= GC.AllocateUninitializedArray<byte>(ReserveBytes);
            }
            catch (OutOfMemoryException)
            {
                Renewal.Change(RenewalDelay, Timeout.InfiniteTimeSpan);
            }
        }
    }

    /// <summary>Whether the server is unaffected by an exception that this thread is throwing. False if that is unknown.</summary>
    public static bool IsOwnFailure(OutOfMemoryException failure)
    {
        // This class handles the failures of its own allocations.
        if (Gate.IsHeldByCurrentThread)
        {
            return true;
        }

        lock (Gate)
        {
            try
            {
                _reserve = null;
                Renewal.Change(RenewalDelay, Timeout.InfiniteTimeSpan);
                if (!Recent.Contains(failure) && IsInApplication())
                {
                    Recent.Add(failure);
                }

                return Recent.Contains(failure);
            }
            catch (OutOfMemoryException)
            {
                return false;
            }
        }
    }

    private static Timer CreateTimer()
    {
        using var detached = ExecutionContext.SuppressFlow();
        return new Timer(static _ => Prepare());
    }

    [UnconditionalSuppressMessage("Trimming", "IL2026", Justification = "A frame without metadata is not taken for the application's.")]
    private static bool IsInApplication()
    {
        if (!RuntimeFeature.IsDynamicCodeSupported)
        {
            return false;
        }

        var ofServer = AssembliesOfServer();

        // The frames before the first of the runtime are those of the handler.
        var assemblies = new StackTrace().GetFrames().Select(static frame => frame.GetMethod()?.DeclaringType?.Assembly)
            .SkipWhile(static assembly => assembly != typeof(object).Assembly);
        foreach (var name in assemblies.Select(static assembly => assembly?.GetName().Name).OfType<string>())
        {
            if (!ofServer.Contains(name))
            {
                return true;
            }

            if (name.StartsWith("Granary", StringComparison.OrdinalIgnoreCase))
            {
                return false;
            }
        }

        return false;
    }

    [RequiresUnreferencedCode("Reads the references of assemblies.")]
    private static HashSet<string> AssembliesOfServer()
    {
        var loaded = AppDomain.CurrentDomain.GetAssemblies().ToLookup(static assembly => assembly.GetName().Name);
        HashSet<string> names = [.. ServerRoots];
        Queue<string> unread = new(ServerRoots);
        while (unread.TryDequeue(out var name))
        {
            foreach (var reference in loaded[name].SelectMany(static assembly => assembly.GetReferencedAssemblies()))
            {
                if (names.Add(reference.Name!))
                {
                    unread.Enqueue(reference.Name!);
                }
            }
        }

        return names;
    }
}
