using Granary.Protos;

namespace Granary.Client;

/// <summary>An operation of a transaction. Create one with <see cref="Op"/>.</summary>
public sealed class Operation
{
    internal Operation(RequestOp request) => Request = request;

    internal RequestOp Request { get; }
}
