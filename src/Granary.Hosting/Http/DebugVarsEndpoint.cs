using System.Globalization;
using System.Text.Json;
using Granary.Gateway;
using Granary.Hosting.Lifetime;
using Granary.Replication.Roles;
using Granary.Settings;
using Granary.Storage.Replicas;

namespace Granary.Hosting.Http;

/// <summary>
/// Serves /debug/vars as etcd does: command line, file limit, memory and log of this process, under the names that Go has for them.
/// Of the memory only what .NET knows as well.
/// </summary>
internal static class DebugVarsEndpoint
{
    public const string Path = "/debug/vars";

    public static async Task Serve(HttpContext context)
    {
        if (!await PlainText.IsGet(context))
        {
            return;
        }

        context.Response.ContentType = "application/json; charset=utf-8";
        await using var json = new Utf8JsonWriter(context.Response.BodyWriter);
        json.WriteStartObject();
        json.WriteStartArray("cmdline");
        if (context.RequestServices.GetService<OwnCommandLine>() is not null)
        {
            WriteCommandLine(json);
        }

        json.WriteEndArray();
        json.WriteNumber("file_descriptor_limit", ProcessLimits.OpenFiles);
        WriteMemory(json);
        WriteLog(json, context.RequestServices);
        json.WriteEndObject();
        await json.FlushAsync(context.RequestAborted);
    }

    // A connection string may have a password.
    private static void WriteCommandLine(Utf8JsonWriter json)
    {
        var isSecret = false;
        foreach (var argument in Environment.GetCommandLineArgs())
        {
            // The flag's value is the next argument, or follows = or :.
            var end = argument.AsSpan().IndexOfAny('=', ':');
            var isNamed = (end < 0 ? argument : argument[..end]) is "--postgres" or "-postgres" or "--secret" or "-secret";
            json.WriteStringValue(isSecret ? "(hidden)" : isNamed && end > 0 ? argument[..(end + 1)] + "(hidden)" : argument);
            isSecret = isNamed && end < 0;
        }
    }

    private static void WriteMemory(Utf8JsonWriter json)
    {
        var collections = GC.GetGCMemoryInfo();
        var allocated = GC.GetTotalMemory(forceFullCollection: false);
        json.WriteStartObject("memstats");
        json.WriteNumber("Alloc", allocated);
        json.WriteNumber("TotalAlloc", GC.GetTotalAllocatedBytes());
        json.WriteNumber("Sys", Environment.WorkingSet);
        json.WriteNumber("HeapAlloc", allocated);
        json.WriteNumber("HeapSys", collections.TotalCommittedBytes);
        json.WriteNumber("HeapInuse", collections.HeapSizeBytes);
        json.WriteNumber("PauseTotalNs", GC.GetTotalPauseDuration().Ticks * TimeSpan.NanosecondsPerTick);
        json.WriteNumber("NumGC", GC.CollectionCount(0));
        json.WriteBoolean("EnableGC", true);
        json.WriteEndObject();
    }

    // One member orders, commits and applies a write before it is acknowledged, so the applied index is also reported as the commit
    // index.
    private static void WriteLog(Utf8JsonWriter json, IServiceProvider services)
    {
        var state = services.GetRequiredService<Replica>().State;
        var leadership = services.GetRequiredService<ILeadership>();
        var leader = leadership.Leader;
        var member = leadership.MemberId.ToString("x", CultureInfo.InvariantCulture);
        var led = leader.MemberId.ToString("x", CultureInfo.InvariantCulture);
        json.WriteStartObject("raft.status");
        json.WriteString("id", member);
        json.WriteNumber("term", state.Term);
        json.WriteString("vote", led);
        json.WriteNumber("commit", state.AppliedIndex);
        json.WriteString("lead", led);
        json.WriteString("raftState", leader.IsLocal ? "StateLeader" : "StateFollower");
        json.WriteNumber("applied", state.AppliedIndex);
        json.WriteStartObject("progress");
        json.WriteStartObject(member);
        json.WriteNumber("match", state.AppliedIndex);
        json.WriteNumber("next", state.AppliedIndex + 1);
        json.WriteString("state", "StateReplicate");
        json.WriteEndObject();
        json.WriteEndObject();
        json.WriteString("leadtransferee", "0");
        json.WriteEndObject();
    }
}
