using Granary.Hosting.GrpcTransport;
using Granary.Mvcc.Errors;
using Granary.Replication.Roles;

namespace Granary.Api.Pipeline;

/// <summary>While there is no leader, immediately rejects calls whose headers require one.</summary>
internal sealed class RequiredLeader(RequestDelegate next, ILeadership leadership)
{
    public const string Header = "hasleader";
    public const string Value = "true";

    public Task Invoke(HttpContext context)
    {
        if (leadership.IsLeaderAlive || context.Request.Headers[Header] != Value)
        {
            return next(context);
        }

        CallStatus.Write(context, EtcdError.NoLeader.Code, EtcdError.NoLeader.Text);
        return Task.CompletedTask;
    }
}
