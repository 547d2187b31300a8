using Google.Protobuf;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Replication.Roles;
using Orleans.Runtime;

namespace Granary.Api.Tests.CommitProtocol;

/// <summary>Carries the calls to a leader's grains. It delays, reorders, duplicates and loses messages.</summary>
internal sealed class ScriptedNetwork(Scheduler scheduler, Scenario scenario, IReadOnlyList<SimulatedMember> members, Coverage coverage)
{
    private readonly List<(Task Response, Action Duplicate)> _sent = [];

    public ValueTask<IMessage> Write(ClientCall call, Leader leader, Caller caller) =>
        Send(call.Member, leader, caller.Origin!, call, grains => grains.Write(leader.Term, call, caller));

    public ValueTask<long> Fence(SimulatedMember sender, Leader leader, Caller caller) =>
        Send(sender, leader, caller.Origin!, call: null, grains => grains.Fence(caller));

    /// <summary>Closes a member's connection to its leader. The messages on their way may still arrive.</summary>
    public void Reset(SimulatedMember member)
    {
        if (member.Roles.Leader is { Silo.Length: > 0 } leader)
        {
            scheduler.Trace?.Add($"member {member.Id} loses its connection to member {leader.MemberId}");
            member.Connection.OnClosed(MemberOf(leader).EndPoint);
        }
    }

    /// <summary>Sends every call again that has no response yet, as Orleans may when a connection breaks.</summary>
    public void Resend()
    {
        _sent.RemoveAll(static call => call.Response.IsCompleted);
        _sent.ForEach(static call => call.Duplicate());
    }

    private SimulatedMember MemberOf(Leader leader) => members[(int)leader.MemberId - 1];

    /// <param name="call">The client's call; null for a fence.</param>
    private ValueTask<T> Send<T>(
        SimulatedMember sender, Leader leader, WriteOrigin origin, ClientCall? call, Func<LeaderGrains, ValueTask<T>> serve)
    {
        Trace("is sent");
        var target = MemberOf(leader);
        if (leader.IsLocal)
        {
            return serve(target.Grains);
        }

        // The context carries the ID by which the leader detects a duplicate.
        var context = ExecutionContext.Capture()!;
        var response = new TaskCompletionSource<T>();
        _sent.Add((response.Task, Duplicate));
        scheduler.Add(Deliver, delayPercent: 20);
        if (scheduler.Injects(scenario.DuplicatePercent))
        {
            Duplicate();
        }

        return new ValueTask<T>(response.Task);

        void Duplicate()
        {
            coverage.Count(Situation.DuplicateRequest);
            scheduler.Add(Deliver, delayPercent: 50);
        }

        void Deliver()
        {
            if (scheduler.Injects(scenario.LossPercent / 2))
            {
                Trace("is lost");
                scheduler.Add(NoticeLoss);
                return;
            }

            Trace("arrives");
            ExecutionContext.Run(context, _ => Serve(), state: null);
        }

        void Serve()
        {
            var result = serve(target.Grains).AsTask();
            result.GetAwaiter().OnCompleted(() => Respond(result));
        }

        void Respond(Task<T> result)
        {
            var error = result.Exception?.InnerException;
            if (error is not (null or EtcdException))
            {
                scheduler.Fail($"A grain has failed: {error}");
            }

            if (!scheduler.Injects(scenario.LossPercent))
            {
                Trace(error?.Message ?? "succeeds");
                scheduler.Add(() => response.TrySetFromTask(result), scenario.LateResponsePercent);
                return;
            }

            Trace("loses its response");
            if (scheduler.Injects(2 * scenario.DuplicatePercent))
            {
                Duplicate();
                return;
            }

            // No failure need reveal the loss if the sender can find the write in its replica.
            if (call is not { Effect: { } effect, IsHidden: false } || sender.Replica.State.AppliedIndex < effect.Index)
            {
                scheduler.Add(NoticeLoss);
            }
        }

        void NoticeLoss()
        {
            switch (scheduler.Next(4))
            {
                case 0:
                    Trace("has its connection closed");
                    sender.Connection.OnClosed(target.EndPoint);
                    break;
                case 1:
                    Trace("has a probe of its leader fail");
                    sender.Connection.OnProbeFailed(target.Silo);
                    break;
                case 2:
                    Trace("is reported as undeliverable");
                    response.TrySetException(new OrleansException("The silo is unreachable."));
                    break;
                default:
                    Trace("times out in Orleans");
                    response.TrySetException(new TimeoutException());
                    break;
            }
        }

        void Trace(string what) => scheduler.Trace?.Add(
            $"{(call is null ? "fence" : $"call {call.Id}")} with origin {sender.Id}/{origin.Sequence} in term {origin.Term}: {what}");
    }
}
